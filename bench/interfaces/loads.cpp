/* The loads on orlop.hpp, and as their peer on the C functions alone. sides.py describes a load program. */
#include <atomic>
#include <cstdio>
#include <fstream>
#include <iostream>
#include <map>
#include <sstream>
#include <thread>

#include <orlop.hpp>

namespace
{

constexpr std::size_t distinct_values = 1000;
constexpr std::chrono::seconds ttl{3600};

std::vector<std::string> keys;
std::string values;

std::string_view value_of(std::size_t i)
{
    const std::size_t size = values.size() / distinct_values;

    return std::string_view(values).substr(i % distinct_values * size, size);
}

struct tally {
    std::size_t items = 0, sum = 0;
    std::string lock; /* no other thread takes it */

    void add(std::string_view key, std::string_view value)
    {
        items++;
        sum += static_cast<unsigned char>(key.back()) + value.size();
    }
    void add(const orlop_kv &pair)
    {
        add(orlop::view(pair.key), orlop::view(pair.value));
    }
};

using load = void (*)(const orlop::client &c, std::size_t first, std::size_t end, tally &t);

orlop_request *range(orlop_client *c, std::size_t first, std::size_t end)
{
    return orlop_until(orlop_get(c, orlop::bytes(keys[first])), orlop::bytes(keys[end]));
}

orlop_request *history(orlop_client *c, std::size_t first, std::size_t end)
{
    return orlop_with(orlop_until(orlop_watch(c, orlop::bytes(keys[first])), orlop::bytes(keys[end])), ORLOP_REVISION,
                      1);
}

orlop_request *put(orlop_client *c, std::size_t i, tally &t)
{
    t.add(keys[i], value_of(i));
    return orlop_put(c, orlop::bytes(keys[i]), orlop::bytes(value_of(i)));
}

orlop_request *txn(orlop_client *c, std::size_t first, std::size_t end, tally &t)
{
    orlop_request *r = orlop_txn(c);

    for (std::size_t i = first; i < end; i++)
        orlop_txn_then(r, put(c, i, t));
    return r;
}

orlop_request *lock(const orlop::client &c, const tally &t)
{
    static const orlop::session session = c.session(ttl.count());

    return orlop_lock(c, orlop::bytes(t.lock), session.lease());
}

orlop_request *campaign(orlop_client *c, std::size_t i, const tally &t)
{
    return orlop_hold_leadership(c, orlop::bytes(t.lock), ttl.count(), orlop::bytes(value_of(i)));
}

std::map<std::string, load> cpp_loads()
{
    return {
        {"get", [](auto &c, auto first, auto, auto &t) { t.add(keys[first], c.get(keys[first]).value()); }},
        {"list",
         [](auto &c, auto first, auto end, auto &t) {
             for (const orlop_kv &pair : orlop::call(range(c, first, end)).pairs())
                 t.add(pair);
         }},
        {"scan",
         [](auto &c, auto first, auto end, auto &t) {
             for (const orlop_kv &pair : c.scan(keys[first], keys[end]))
                 t.add(pair);
         }},
        {"watch",
         [](auto &c, auto first, auto end, auto &t) {
             orlop::stream watch{history(c, first, end)};

             for (const std::size_t goal = t.items + end - first; t.items < goal;)
                 for (const orlop_event &event : watch.next().value().events())
                     t.add(event.kv);
         }},
        {"put",
         [](auto &c, auto first, auto, auto &t) {
             c.put(keys[first], value_of(first));
             t.add(keys[first], value_of(first));
         }},
        {"put_ttl",
         [](auto &c, auto first, auto, auto &t) {
             c.put(keys[first], value_of(first), ttl);
             t.add(keys[first], value_of(first));
         }},
        {"txn", [](auto &c, auto first, auto end, auto &t) { orlop::call(txn(c, first, end, t)); }},
        {"lock",
         [](auto &c, auto, auto, auto &t) {
             c.remove(orlop::view(orlop::call(lock(c, t)).pairs()[0].key));
             t.items++;
         }},
        {"elect",
         [](auto &c, auto first, auto, auto &t) {
             orlop::stream hold{campaign(c, first, t)};
             const auto won = hold.next().value().pairs();

             orlop::call(orlop_release(c, won[0].key, won[0].create_revision));
             t.items++;
         }},
    };
}

/* Counts the reply's pairs and events, and frees it. Returns whether more pages follow. */
bool consume(orlop_reply *r, tally &t)
{
    std::size_t pair_count, event_count;
    const orlop_kv *pairs = orlop_kvs(r, &pair_count);
    const orlop_event *events = orlop_events(r, &event_count);
    const bool more = orlop_more(r);

    if (orlop_code(r) != ORLOP_OK)
        throw std::runtime_error(orlop_text(r));
    for (std::size_t i = 0; i < pair_count; i++)
        t.add(pairs[i]);
    for (std::size_t i = 0; i < event_count; i++)
        t.add(events[i].kv);
    orlop_reply_free(r);
    return more;
}

/* The pair of a lock that was acquired. */
const orlop_kv &holder(const orlop_reply *r)
{
    std::size_t count;

    if (orlop_code(r) != ORLOP_OK)
        throw std::runtime_error(orlop_text(r));
    return *orlop_kvs(r, &count);
}

std::map<std::string, load> c_loads()
{
    return {
        {"get",
         [](auto &c, auto first, auto, auto &t) { consume(orlop_call(orlop_get(c, orlop::bytes(keys[first]))), t); }},
        {"list", [](auto &c, auto first, auto end, auto &t) { consume(orlop_call(range(c, first, end)), t); }},
        {"scan",
         [](auto &c, auto first, auto end, auto &t) {
             orlop_stream *scan = orlop_open(range(c, first, end), nullptr, nullptr);

             while (consume(orlop_next(scan, -1), t))
                 continue;
             orlop_close(scan);
         }},
        {"watch",
         [](auto &c, auto first, auto end, auto &t) {
             orlop_stream *watch = orlop_open(history(c, first, end), nullptr, nullptr);

             for (const std::size_t goal = t.items + end - first; t.items < goal;)
                 consume(orlop_next(watch, -1), t);
             orlop_close(watch);
         }},
        {"put", [](auto &c, auto first, auto, auto &t) { consume(orlop_call(put(c, first, t)), t); }},
        {"put_ttl", [](auto &c, auto first, auto,
                       auto &t) { consume(orlop_call(orlop_with(put(c, first, t), ORLOP_PUT_TTL, ttl.count())), t); }},
        {"txn", [](auto &c, auto first, auto end, auto &t) { consume(orlop_call(txn(c, first, end, t)), t); }},
        {"lock",
         [](auto &c, auto, auto, auto &t) {
             orlop_reply *held = orlop_call(lock(c, t));

             consume(orlop_call(orlop_delete(c, holder(held).key)), t);
             orlop_reply_free(held);
             t.items++;
         }},
        {"elect",
         [](auto &c, auto first, auto, auto &t) {
             orlop_stream *hold = orlop_open(campaign(c, first, t), nullptr, nullptr);
             orlop_reply *won = orlop_next(hold, -1);
             const orlop_kv &own = holder(won);

             consume(orlop_call(orlop_release(c, own.key, own.create_revision)), t);
             orlop_reply_free(won);
             orlop_close(hold);
             t.items++;
         }},
    };
}

void serve(const orlop::client &client, const std::map<std::string, load> &loads)
{
    std::string name;

    for (std::size_t size, stride, threads, calls; std::cin >> name >> size >> stride >> threads >> calls;) {
        std::atomic<std::size_t> items = 0, sum = 0;
        std::vector<std::thread> running(threads);
        const auto work = [&, call = loads.at(name)](std::size_t thread) {
            tally t;

            t.lock = "lock/" + std::to_string(thread);
            for (std::size_t i = thread; i < calls; i += threads) {
                const std::size_t first = i * stride % (keys.size() - size);

                call(client, first, first + size, t);
            }
            items += t.items;
            sum += t.sum;
        };

        for (std::size_t thread = 0; thread < threads; thread++)
            running[thread] = std::thread(work, thread);
        for (std::thread &each : running)
            each.join();
        std::cout << items << " " << sum << "\n" << std::flush;
    }
}

} // namespace

int main(int, char **argv)
try {
    std::ostringstream file;

    file << std::ifstream(argv[3]).rdbuf();
    values = file.str();
    for (int i = 0, count = std::stoi(argv[4]); i <= count; i++) {
        char key[32];

        std::snprintf(key, sizeof key, "bench/item-%06d", i);
        keys.emplace_back(key);
    }
    serve(orlop::client{argv[2]}, std::string_view(argv[1]) == "c" ? c_loads() : cpp_loads());
} catch (const std::exception &error) {
    std::cerr << "loads: " << error.what() << "\n";
    return 1;
}
