#include "server/drivers/server_installation.h"

#include <stdlib.h>

struct installation server_installation(const struct config *c, bool is_embedded)
{
    const char *namespace;

    if (is_embedded)
        return (struct installation){INSTALLED_EMBEDDED, c->data_dir, NULL};
    if (*c->managed_dir != '\0')
        return (struct installation){.kind = INSTALLED_BY_INIT};
    namespace = getenv(INSTALLATION_CHART_VARIABLE);
    if (namespace != NULL)
        return (struct installation){INSTALLED_BY_CHART, namespace, c->name};
    return (struct installation){.kind = INSTALLED_BY_HAND};
}
