// The program of ../service_life.py, in C++.
#include <iostream>
#include <sstream>

#include <orlop.hpp>

static void execute(const orlop::server &server, const std::string &command)
{
    const orlop::client store = server.client();

    if (command == "put") {
        store.put("k", "v");
    } else if (command == "token") {
        store.put("token", "v", orlop::call(orlop_lease_grant(store, 3600, 0)).number(ORLOP_LEASE_ID));
    } else if (command == "members") {
        for (const orlop_member &member : store.members())
            std::cout << member.name << '=' << member.id << ' ';
    } else if (command == "problems") {
        for (const orlop::problem &problem : server.problems())
            std::cout << '[' << problem.code << '|' << problem.text << '|' << problem.advice << '|' << problem.level << "] ";
    } else {
        store.remove_member(std::stoull(command));
    }
}

static orlop::server start(int argc, char **argv)
{
    orlop::server_options options;
    std::istringstream peers(argv[3]);

    options.name = argv[1];
    options.data_dir = argv[2];
    for (std::string name; std::getline(peers, name, '=');)
        std::getline(peers, options.peers[name], ',');
    options.flags = {argv + 4, argv + argc};
    options.log = [](orlop_level level, std::string_view line) {
        if (level == ORLOP_INFO)
            std::cerr << "info " + std::string(line) + '\n';
    };
    options.failed = [](const orlop::error &error) { std::cerr << "failed " + std::string(error.what()) + '\n'; };
    return orlop::server(options);
}

int main(int argc, char **argv)
try {
    const orlop::server server = start(argc, argv);

    server.wait();
    std::cout << server.endpoint() << '\n';
    for (std::string command; std::cin >> command;) {
        try {
            execute(server, command);
            std::cout << "ok\n";
        } catch (const orlop::disk_full &) {
            std::cout << "disk full\n";
        } catch (const orlop::error &error) {
            std::cout << error.reason() << ' ' << error.what() << '\n';
        }
    }
} catch (const std::exception &error) {
    std::cerr << error.what() << '\n';
    return 1;
}
