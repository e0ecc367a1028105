/* auth -- the token that requests carry: from a login with user and password, or supplied by the program.
 *
 *   none --first request--> login ----> token --------------a call is refused--> none
 *                             +-------> authentication is off --likewise-------> none
 *
 * Requests that need a token wait for the one login in flight. Tokens are numbered, so that of all calls refused with one
 * token, only the first causes a login. A refused call was not applied, so it is always sent again.
 *
 * While authentication is off, calls carry a placeholder, which the server ignores. Once it is enabled the server refuses
 * the placeholder, whereas it would run a call without a token as the user that the client certificate names. */
#include "base/mem.h"
#include "client/orlop_private.h"

static void give_up_waiting(struct client_timer *t)
{
    struct orlop_stream *s = LIST_ENTRY(t, struct orlop_stream, timer);

    list_remove(&s->waits_for_token);
    run_end(s, reply_unsent(ORLOP_UNAVAILABLE, BYTES_LIT(TEXT_TIMED_OUT "authentication")));
}

/* Starts the waiting requests, or ends them with the login's error. None of them has been sent. */
static void end_waiting(struct orlop_client *c, const struct client_status *failure)
{
    struct list waiting;

    list_init(&waiting);
    list_move_all(&waiting, &c->waits_for_token);
    while (!list_empty(&waiting)) {
        struct orlop_stream *s = LIST_ENTRY(waiting.next, struct orlop_stream, waits_for_token);
        list_remove(&s->waits_for_token);
        client_timer_clear(c->loop, &s->timer);
        if (failure == NULL)
            s->runner->start(s);
        else
            s->runner->closed(s, failure);
    }
}

/* run_failure() says for each of them that it was not sent. */
static struct client_status failure_of(const struct orlop_reply *login)
{
    const char *cause = login->text + (login->is_unsent ? strlen(TEXT_NOT_SENT) : 0);

    return (struct client_status){
        .code = login->code, .text = bytes_str(cause), .reason = login->reason, .unprocessed = true};
}

static void logged_in(void *ctx, struct orlop_stream *login, struct orlop_reply *reply)
{
    struct orlop_client *c = ctx;
    struct client_status failure = failure_of(reply);

    if (reply->code == ORLOP_OK) {
        c->token = mem_zalloc(reply->chunk.len + 1);
        memcpy(c->token, reply->chunk.data, reply->chunk.len);
    } else if (reply->reason == REASON_AUTH_DISABLED) {
        c->no_auth = true;
        c->token = c->no_auth_refused ? NULL : mem_strdup("none");
    }
    c->token_number++;
    c->login = NULL;
    end_waiting(c, c->token != NULL || c->no_auth ? NULL : &failure);
    orlop_reply_free(reply);
    run_stop(login);
}

bool run_authorise(struct orlop_stream *s)
{
    struct orlop_client *c = s->client;
    struct orlop_request *r;

    if (c->user == NULL || c->token != NULL || c->no_auth || s == c->login)
        return true;
    list_add_tail(&c->waits_for_token, &s->waits_for_token);
    if (s->deadline_ms > 0) {
        s->timer.due = give_up_waiting;
        client_timer_set(c->loop, &s->timer, s->deadline_ms);
    }
    if (c->login != NULL)
        return false;
    r = request_new(c, &request_authenticate);
    r->m.authenticate.name = request_text(r, c->user);
    r->m.authenticate.password = request_text(r, c->password);
    c->login = run_new(r, &run_call);
    c->login->sink = logged_in;
    c->login->ctx = c;
    run_begin(c->login);
    return false;
}

bool run_token_refused(struct orlop_stream *s, enum reason reason)
{
    struct orlop_client *c = s->client;

    /* Without a token, the server takes the client certificate's name for the user. */
    if (reason != REASON_INVALID_TOKEN && reason != REASON_LOGIN_REQUIRED &&
        !(s->skipped_login && reason == REASON_PERMISSION_DENIED))
        return false;
    if (s->token_number != c->token_number)
        return true; /* a newer token exists already */
    if (c->user == NULL)
        return false;
    mem_free(c->token);
    c->token = NULL;
    c->no_auth_refused = c->no_auth;
    c->no_auth = false;
    return true;
}

/* --- changing the user or the token ----------------------------------------------------------- */

static void replace(char **kept, const char *text)
{
    mem_free(*kept);
    *kept = text == NULL ? NULL : mem_strdup(text);
}

static void change(struct orlop_client *c, const char *user, const char *password, const char *token)
{
    struct orlop_stream *login;

    if (handle_is_inherited(c))
        return;
    handle_lock(c);
    if (c->closed != NULL) {
        pthread_mutex_unlock(&c->lock);
        return;
    }
    login = c->login;
    c->login = NULL;
    if (login != NULL)
        run_stop(login);
    replace(&c->user, user);
    replace(&c->password, password != NULL ? password : "");
    replace(&c->token, token);
    atomic_store(&c->by_master, c->is_master && user == NULL && token == NULL);
    c->no_auth = false;
    c->token_number++;
    end_waiting(c, NULL);
    client_loop_flush(c->loop);
    if (c->stepping)
        client_loop_wake(c->loop);
    pthread_mutex_unlock(&c->lock);
}

void orlop_client_set_user(struct orlop_client *c, const char *user, const char *password)
{
    MEMORY_OF(c);
    change(c, user, password, NULL);
}

bool orlop_client_set_token(struct orlop_client *c, const char *token)
{
    MEMORY_OF(c);

    if (token != NULL && !options_fit_header(token))
        return false;
    change(c, NULL, NULL, token);
    return true;
}
