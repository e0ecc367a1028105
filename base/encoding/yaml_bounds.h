/* yaml_bounds -- the limits on a YAML file. libyaml's time grows with the square of the nesting depth, and of the
 * number of anchors or directives, so a file is scanned for those before it is loaded. The caller links libyaml. */
#ifndef ORLOP_BASE_ENCODING_YAML_BOUNDS_H
#define ORLOP_BASE_ENCODING_YAML_BOUNDS_H

#include <yaml.h>

#include "base/bytes.h"
#include "base/out_of_memory.h"

/* The limit that `text` exceeds, as the rest of a sentence about it; or NULL. Syntax errors are left to the loader. */
static inline const char *yaml_bounds_exceeded(struct bytes text)
{
    enum { DEPTH_MAX = 100, TOKENS_MAX = 20000 };
    yaml_token_type_t type = YAML_STREAM_START_TOKEN;
    int depth = 0, count = 0;
    yaml_parser_t parser;
    yaml_token_t token;

    if (!yaml_parser_initialize(&parser))
        out_of_memory();
    yaml_parser_set_input_string(&parser, text.data, text.len);
    while (type != YAML_STREAM_END_TOKEN && depth <= DEPTH_MAX && count <= TOKENS_MAX &&
           yaml_parser_scan(&parser, &token)) {
        type = token.type;
        yaml_token_delete(&token);
        depth += type == YAML_FLOW_SEQUENCE_START_TOKEN || type == YAML_FLOW_MAPPING_START_TOKEN;
        depth -= depth > 0 && (type == YAML_FLOW_SEQUENCE_END_TOKEN || type == YAML_FLOW_MAPPING_END_TOKEN);
        count++;
    }
    yaml_parser_delete(&parser);
    return depth > DEPTH_MAX    ? "nests brackets more than 100 deep"
           : count > TOKENS_MAX ? "has more than 20,000 YAML tokens"
                                : NULL;
}

#endif
