/* The program of ../service_life.py, in C. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include <orlop.h>

static void log_line(void *ctx, enum orlop_level level, const char *line)
{
    if (level == ORLOP_INFO)
        fprintf(ctx, "info %s\n", line);
}

static void failed(void *ctx, const char *why)
{
    fprintf(ctx, "failed %s\n", why);
}

static struct orlop_reply *put_token(struct orlop_client *c)
{
    struct orlop_reply *reply = orlop_call(orlop_lease_grant(c, 3600, 0));
    const int64_t lease = orlop_number(reply, ORLOP_LEASE_ID);

    if (orlop_code(reply) != ORLOP_OK)
        return reply;
    orlop_reply_free(reply);
    return orlop_call(orlop_with(orlop_put(c, orlop_str("token"), orlop_str("v")), ORLOP_LEASE, lease));
}

static void execute(struct orlop_client *c, const char *command)
{
    struct orlop_reply *reply;
    const struct orlop_member *members;
    size_t count;

    if (strcmp(command, "put") == 0)
        reply = orlop_call(orlop_put(c, orlop_str("k"), orlop_str("v")));
    else if (strcmp(command, "token") == 0)
        reply = put_token(c);
    else if (strcmp(command, "members") == 0)
        reply = orlop_call(orlop_members(c));
    else
        reply = orlop_call(orlop_member_remove(c, strtoull(command, NULL, 10)));
    members = orlop_member_list(reply, &count);
    for (size_t i = 0; i < count; i++)
        printf("%s=%" PRIu64 " ", members[i].name, members[i].id);
    if (orlop_code(reply) == ORLOP_OK)
        puts("ok");
    else if (strcmp(orlop_reason(orlop_text(reply)), "DISK_FULL") == 0)
        puts("disk full");
    else
        printf("%s %s\n", orlop_reason(orlop_text(reply)), orlop_text(reply));
    orlop_reply_free(reply);
}

static void print_problems(struct orlop_server *server)
{
    size_t count;
    struct orlop_problem *problems = orlop_server_problems(server, &count);

    for (size_t i = 0; i < count; i++)
        printf("[%s|%s|%s|%d] ", problems[i].code, problems[i].text, problems[i].advice,
               (int)orlop_problem_level(&problems[i]));
    puts("ok");
    orlop_problems_free(problems);
}

int main(int argc, char **argv)
{
    const struct orlop_server_options options = {ORLOP_SERVER_OPTIONS,
                                                 .name = argv[1],
                                                 .data_dir = argv[2],
                                                 .peers = *argv[3] != '\0' ? argv[3] : NULL,
                                                 .flags = (const char *const *)argv + 4,
                                                 .log = log_line,
                                                 .failed = failed,
                                                 .ctx = stderr};
    char text[1024];
    struct orlop_server *server = orlop_server_start(&options, text, sizeof text);
    struct orlop_client *c;

    (void)argc;
    if (server == NULL || orlop_server_wait(server, -1, text, sizeof text) != ORLOP_OK) {
        fprintf(stderr, "%s\n", text);
        return 1;
    }
    setvbuf(stdout, NULL, _IOLBF, 0);
    puts(orlop_server_endpoint(server, NULL, 0));
    c = orlop_server_client(server);
    while (scanf("%100s", text) == 1) {
        if (strcmp(text, "problems") == 0)
            print_problems(server);
        else
            execute(c, text);
    }
    orlop_client_free(c);
    orlop_server_stop(server);
    return 0;
}
