// Uses C++ objects after what they depend on was destroyed, closed or moved from.
#include <cassert>
#include <thread>

#include <orlop.hpp>

template <class F> static bool cancelled(F use)
{
    try {
        use();
    } catch (const orlop::error &e) {
        return e.code() == ORLOP_CANCELLED;
    }
    return false;
}

// NOLINTNEXTLINE(bugprone-exception-escape): an exception ends the program, which fails the test
int main()
{
    auto server = std::make_optional<orlop::server>(nullptr, std::vector<std::string>{"--log-level=error"});
    auto client = std::make_optional(server->client());
    orlop::client survivor = server->client();
    orlop::stream watch = client->watch("k"), follow = client->follow("k"), quiet = client->watch("quiet");
    orlop::session session = client->session(600);
    std::string seen;

    try {
        orlop::server truncated(nullptr, {std::string("--name=a\0b", 10)});
        assert(false);
    } catch (const orlop::error &e) {
        assert(e.code() == ORLOP_INVALID_ARGUMENT);
    }

    orlop::client(server->endpoint().c_str()).put("k", "v");
    for (const orlop_kv &kv : client->list("k").pairs()) // the replies are temporaries
        seen += orlop::view(kv.value);
    for (const orlop_event &e : watch.next()->events())
        seen += orlop::view(e.kv.value);
    assert(seen == "vv");

    static_assert(std::is_nothrow_constructible_v<orlop::reply, orlop_reply *>);
    orlop::reply listed(orlop_call(orlop_get(*client, orlop::bytes("k"))));
    assert(!cancelled([&] { std::move(listed).checked(); }));
    assert(listed.count() == 1); // programs for release 0.2.0 may rely on this

    std::thread waiter([&] { assert(cancelled([&] { quiet.next(); })); });
    quiet.close();
    waiter.join();

    client.reset();
    assert(cancelled([&] { watch.next(); }) && cancelled([&] { watch.next(); }));
    assert(cancelled([&] { follow.view(); }) && session.lost());
    server.reset();
    // NOLINTNEXTLINE(bugprone-use-after-move,clang-analyzer-cplusplus.Move): the use after a move is what is tested
    assert(cancelled([&] { survivor.get("k"); }));
    orlop::client moved = std::move(survivor);
    // NOLINTNEXTLINE(bugprone-use-after-move,clang-analyzer-cplusplus.Move): the use after a move is what is tested
    assert(cancelled([&] { survivor.get("k"); }));
}
