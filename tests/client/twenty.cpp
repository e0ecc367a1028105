// Runs the tests of twenty.txt with orlop.hpp.
//
//     twenty ENDPOINTS PREFIX < twenty.txt
#include <orlop.hpp>

#include <functional>
#include <iostream>
#include <map>
#include <sstream>

using words = std::vector<std::string>;

enum { PATIENCE_MS = 20000, SHORT_MS = 300 };

static std::string unquote(const std::string &word)
{
    std::string out;

    if (word == "\"\"")
        return out;
    for (std::size_t i = 0; i < word.size(); i++) {
        if (word.compare(i, 2, "\\x") != 0) {
            out += word[i];
            continue;
        }
        out += static_cast<char>(std::stoi(word.substr(i + 2, 2), nullptr, 16));
        i += 3;
    }
    return out;
}

static std::string quote(std::string_view s)
{
    static const char digits[] = "0123456789abcdef";
    std::string out;

    for (const char c : s) {
        const auto byte = static_cast<unsigned char>(c);
        if (byte > ' ' && byte < 0x7f)
            out += c;
        else
            out.append("\\x").append(1, digits[byte >> 4]).append(1, digits[byte & 15]);
    }
    return s.empty() ? "\"\"" : out;
}

static std::string yes_or_no(bool b)
{
    return b ? "yes" : "no";
}

class test
{
  public:
    test(const char *endpoints, std::string prefix) : etcd(endpoints), prefix(std::move(prefix)) {}

    std::string step(const words &w)
    {
        const auto &[name, run] = *steps.find(w[0]);
        try {
            return run(w);
        } catch (const orlop::error &e) {
            return orlop_code_name(e.code());
        }
    }

  private:
    orlop::client etcd;
    std::string prefix;
    std::int64_t mark = 0, last = 0;
    std::optional<orlop::stream> watch, follow;
    std::vector<std::string> events; // that were not asked for yet
    std::map<std::string, orlop::session> sessions;

    std::string key(const std::string &word) const { return prefix + unquote(word); }
    std::string shown(orlop_bytes k) const { return quote(orlop::view(k).substr(prefix.size())); }
    std::string ok(std::int64_t revision)
    {
        last = revision;
        return "ok";
    }
    template <class Pairs> std::string list(Pairs pairs) const
    {
        std::string out;
        for (const orlop_kv &kv : pairs)
            out += (out.empty() ? "" : " ") + shown(kv.key) + "=" + quote(orlop::view(kv.value));
        return out.empty() ? "-" : out;
    }
    std::string next(orlop::stream &s)
    {
        while (events.empty()) {
            const std::optional<orlop::reply> r = s.next(PATIENCE_MS);
            if (!r)
                return "nothing";
            for (const orlop_event &e : r->events())
                events.push_back(e.type == ORLOP_DELETE ? "-" + shown(e.kv.key)
                                                        : "+" + shown(e.kv.key) + "=" + quote(orlop::view(e.kv.value)));
        }
        std::string first = events.front();
        events.erase(events.begin());
        return first;
    }
    std::string commit(orlop_request *txn, const std::string &k, const std::string &value)
    {
        orlop_txn_then(txn, orlop_put(etcd, orlop::bytes(k), orlop::bytes(value)));
        return yes_or_no(orlop_succeeded(orlop::call(txn)));
    }
    std::string get_at(const std::string &word, std::int64_t revision)
    {
        const std::string k = key(word);
        const orlop::reply r = orlop::call(orlop_with(orlop_get(etcd, orlop::bytes(k)), ORLOP_REVISION, revision));
        return quote(orlop::view(r.pairs()[0].value));
    }
    std::string fill(const std::string &word, int count)
    {
        std::vector<std::pair<std::string, std::string>> pairs;
        for (int i = 0; i < count; i++)
            pairs.emplace_back(key(word) + std::to_string(i), std::to_string(i));
        return ok(etcd.put_all(pairs));
    }
    // A lease ends a moment after it was revoked.
    std::string gone(const std::string &word)
    {
        orlop::stream s = etcd.follow(key(word));
        for (orlop::reply r = s.view(); !r.pairs().empty(); r = s.view())
            if (!s.next(PATIENCE_MS))
                return "no";
        return "yes";
    }

    const std::map<std::string, std::function<std::string(const words &)>> steps = {
        {"put", [this](const words &w) { return ok(etcd.put(key(w[1]), unquote(w[2]))); }},
        {"get",
         [this](const words &w) {
             const auto value = etcd.get(key(w[1]));
             return value ? quote(*value) : "-";
         }},
        {"delete", [this](const words &w) { return std::to_string(etcd.remove(key(w[1]))); }},
        {"list", [this](const words &w) { return list(etcd.list(key(w[1])).pairs()); }},
        {"scan", [this](const words &w) { return list(etcd.scan(key(w[1]))); }},
        {"put-ttl", [this](const words &w) { return ok(etcd.put(key(w[1]), w[2], std::chrono::seconds(std::stoi(w[3])))); }},
        {"granted-ttl",
         [this](const words &w) {
             const std::int64_t lease = etcd.list(key(w[1])).pairs()[0].lease;
             return std::to_string(orlop::call(orlop_lease_ttl(etcd, lease)).number(ORLOP_GRANTED_TTL));
         }},
        {"count", [this](const words &w) { return std::to_string(etcd.list(key(w[1]), {{ORLOP_COUNT_ONLY}}).count()); }},
        {"fill", [this](const words &w) { return fill(w[1], std::stoi(w[2])); }},
        {"create",
         [this](const words &w) {
             const std::string k = key(w[1]);
             return commit(orlop_txn_if(orlop_txn(etcd), orlop::bytes(k), {}, ORLOP_VERSION_OF, ORLOP_EQUAL, 0), k, w[2]);
         }},
        {"swap",
         [this](const words &w) {
             const std::string k = key(w[1]);
             return commit(orlop_txn_if_value(orlop_txn(etcd), orlop::bytes(k), {}, ORLOP_EQUAL, orlop::bytes(w[2])), k, w[3]);
         }},
        {"mark", [this](const words &) { mark = etcd.list(prefix).revision(); return ""; }},
        {"past", [this](const words &w) { return get_at(w[1], mark); }},
        {"future", [this](const words &w) { return get_at(w[1], INT64_MAX); }},
        {"compact", [this](const words &) { orlop::call(orlop_compact(etcd, last)); return "ok"; }},
        {"watch",
         [this](const words &w) { // from here on: the revision says so, whenever the watch stands
             watch = etcd.watch(key(w[1]), {{ORLOP_PREFIX}, {ORLOP_REVISION, etcd.list(prefix).revision() + 1}});
             return "";
         }},
        {"watch-past",
         [this](const words &w) {
             watch = etcd.watch(key(w[1]), {{ORLOP_PREFIX}, {ORLOP_REVISION, mark + 1}});
             return "";
         }},
        {"event", [this](const words &) { return next(*watch); }},
        {"follow", [this](const words &w) { follow = etcd.follow(key(w[1])); return ""; }},
        {"view", [this](const words &) { return list(follow->view(last, PATIENCE_MS).pairs()); }},
        {"change", [this](const words &) { return next(*follow); }},
        {"session", [this](const words &w) { sessions.emplace(w[1], etcd.session(std::stoi(w[2]))); return ""; }},
        {"hold", [this](const words &w) { return ok(etcd.put(key(w[1]), w[2], sessions.at(w[3]).lease())); }},
        {"end", [this](const words &w) { sessions.erase(w[1]); return ""; }},
        {"gone", [this](const words &w) { return gone(w[1]); }},
        {"revoke",
         [this](const words &w) {
             orlop::call(orlop_lease_revoke(etcd, sessions.at(w[1]).lease()));
             return "ok";
         }},
        {"lost", [this](const words &w) { return yes_or_no(sessions.at(w[1]).lost(PATIENCE_MS)); }},
        {"lock",
         [this](const words &w) {
             const std::string k = key(w[1]);
             const bool free = w[2] == "one" || sessions.count("one") == 0;
             orlop::call(orlop_with(orlop_lock(etcd, orlop::bytes(k), sessions.at(w[2]).lease()), ORLOP_TIMEOUT_MS,
                                    free ? PATIENCE_MS : SHORT_MS));
             return "ok";
         }},
        {"nameless", [this](const words &) { return ok(etcd.put("", "1")); }},
        {"nobody",
         [](const words &) {
             const orlop::client nowhere("unix:///nonexistent/socket");
             return nowhere.get("a").value_or("-");
         }},
    };
};

int main(int argc, char **argv)
{
    std::optional<test> now;
    std::string line, name;
    int count = 0, failed = 0;

    if (argc != 3)
        return 2;
    while (std::getline(std::cin, line)) {
        std::istringstream in(line);
        words w;
        std::string word, wanted;

        while (in >> word && word != "->")
            w.push_back(word);
        std::getline(in >> std::ws, wanted);
        if (w.empty() || w[0][0] == '#')
            continue;
        if (w[0] == "test") {
            name = line;
            now.emplace(argv[1], argv[2] + std::to_string(++count) + "/");
            continue;
        }
        if (const std::string got = now->step(w); got != wanted) {
            std::cout << name << ": " << line << ", but it is " << got << '\n';
            failed++;
        }
    }
    now.reset();
    std::cout << count << " tests, " << failed << " failed\n";
    return failed > 0 || count != 20;
}
