//! One node of a cluster: service NAME DIR PEERS [FLAG...]. tests/client/service_life.py runs it, and describes its commands.
use orlop::{Level, Result, Server, ServerOptions};

fn execute(server: &Server, command: &str) -> Result<()> {
    let store = server.client();
    match command {
        "put" => store.put("k", "v").map(drop),
        "token" => store.put_with("token", "v", store.grant(3600)?).map(drop),
        "members" => store.members().map(|all| all.iter().for_each(|member| print!("{}={} ", member.name, member.id))),
        "problems" => {
            for problem in server.problems() {
                print!("[{}|{}|{}|{}] ", problem.code, problem.text, problem.advice, problem.level as u8);
            }
            Ok(())
        }
        id => store.remove_member(id.parse().expect("a member ID")),
    }
}

fn log(level: Level, line: &str) {
    if level == Level::Info {
        eprintln!("info {line}");
    }
}

fn main() -> Result<()> {
    let args: Vec<_> = std::env::args().collect();
    let peers: Vec<_> = args[3].split(',').filter_map(|peer| peer.split_once('=')).collect();
    let options = ServerOptions::new().name(&args[1]).data_dir(&args[2]).log(log).failed(|error| eprintln!("failed {error}"));
    let options = if peers.is_empty() { options } else { options.peers(&peers) };
    let server = args[4..].iter().fold(options, |options, flag| options.flag(flag)).start()?;
    server.wait(None)?;
    println!("{}", server.endpoint()?);
    for command in std::io::stdin().lines() {
        match execute(&server, &command.expect("a line")) {
            Ok(()) => println!("ok"),
            Err(error) if error.is_disk_full() => println!("disk full"),
            Err(error) => println!("{} {}", error.reason(), error.text),
        }
    }
    Ok(())
}
