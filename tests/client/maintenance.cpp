// Fills an embedded store, repairs it, and saves it.
#include <cassert>
#include <cstdio>
#include <filesystem>

#include <orlop.hpp>

template <class F> static bool fails(const char *text, F use)
{
    try {
        use();
    } catch (const orlop::error &e) {
        return e.reason() == text || std::string(e.what()).find(text) != std::string::npos;
    }
    return false;
}

static void fill_and_repair(const orlop::client &c)
{
    const bool is_full = fails("DATABASE_FULL", [&] {
        for (int i = 0; i < 100; i++)
            c.put(std::to_string(i), std::string(400000, 'v'));
    });
    assert(is_full);
    while (c.alarms().empty()) { // the member raises it after the refusal
    }
    const orlop_alarm alarm = c.alarms()[0];
    const orlop::status status = c.status();

    assert(alarm.type == ORLOP_NOSPACE && alarm.member_id == status.member_id && status.leader_id == c.members()[0].id);
    assert(status.quota_bytes == 1000000 && status.errors.size() == 1 && status.version[0] == '3' && !status.is_learner);
    c.remove("", {{ORLOP_PREFIX}});
    c.compact(c.status().revision, {{ORLOP_PHYSICAL}});
    c.disarm(alarm);
    assert(c.alarms().empty() && c.put("k", "v") > 0);
}

static void use_and_misuse()
{
    orlop::server_options options;

    options.data_dir = "data";
    options.name = "small";
    options.flags = {"--quota-backend-bytes=1000000", "--auto-compaction-at-quota=false"};
    const orlop::server server(options);
    const orlop::client c = server.client(120000);

    assert(c.members()[0].name == options.name && std::filesystem::exists("data"));
    assert(c.create("once", "a", {{ORLOP_PUT_TTL, 600}}) && !c.create("once", "b"));
    assert(c.replace("once", "a", "b", {{ORLOP_IGNORE_LEASE}}) && c.list("once").pairs()[0].lease != 0);
    assert(c.add("n", 5, std::chrono::minutes(10)) == 5 && c.add("n") == 6 && c.list("n").pairs()[0].lease != 0);
    const orlop::reply view = c.follow("").view(c.revision());
    assert(view.prefix("on").count() == 1 && view.range("a", "p").count() == 2);
    fill_and_repair(c);
    const auto size = static_cast<std::uintmax_t>(c.snapshot("saved.db"));
    assert(size == std::filesystem::file_size("saved.db"));

    server.wait(0);
    options.data_dir = "shared";
    options.shared = true;
    const orlop::server first(options), second(options);
    first.client().put("k", "v");
    assert(second.client().get("k") == "v");

    assert(fails("null pointer", [] { orlop::server{static_cast<const char *>(nullptr)}; }));
    options = {};
    assert(fails("data_dir is empty", [&] { orlop::server{options}; }));
    options.temporary = true;
    orlop::server{options}.client().put("k", "v");
    options.name = "a";
    options.peers = {{"a", "unix://a:1"}, {"b", "unix://b:1"}};
    assert(fails("needs data_dir", [&] { orlop::server{options}; }));
    options.temporary = false;
    options.data_dir = "a";
    assert(fails("does not serve yet", [&] { orlop::server{options}.wait(0); }));

    options = {};
    options.temporary = true;
    options.memory_budget = 1;
    assert(fails("--memory-budget", [&] { orlop::server{options}; }));
    options = {};
    options.temporary = true;
    options.backup_target = "nowhere";
    assert(fails("nowhere", [&] { orlop::server{options}; }));
    options.peers = {{"a", "https://127.0.0.1:1"}, {"b", "http://127.0.0.1:2"}};
    options.ca_file = options.cert_file = options.key_file = "file";
    assert(fails("http://127.0.0.1:2 would not use TLS", [&] { orlop::server{options}; }));
}

static void close_without_a_backup()
{
    const std::vector<std::string> flags{"--log-level=fatal", "--backup-target=file://" + std::filesystem::absolute("share").string()};

    std::filesystem::create_directory("share");
    orlop::server first("backed-up", flags);
    first.client().put("k", "old");
    assert(!first.close());
    orlop::server server("backed-up", flags);
    std::filesystem::rename("share", "away");
    server.client().put("k", "v");
    assert(server.close().value().code() == ORLOP_DATA_LOSS);
}

int main()
{
    try {
        use_and_misuse();
        close_without_a_backup();
    } catch (const std::exception &e) {
        return std::fprintf(stderr, "%s\n", e.what()), 1;
    }
}
