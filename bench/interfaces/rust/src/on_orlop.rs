//! The loads on the orlop crate, as a client or with an embedded store.
use std::ops::Range;

use orlop::{Client, Get, Keys, Put, Server, Session, Txn, WatchOptions};
use orlop_loads::{argument, new_key, serve, Pairs, Result, Tally, COUNTER_KEY, TTL};

fn call(client: &Client, session: Option<&Session>, load: &str, pairs: &Pairs, range: Range<usize>, tally: &mut Tally) -> Result {
    let (key, value) = (pairs.key(range.start), pairs.value(range.start));
    let keys = || Keys::between(key, pairs.key(range.end));
    match load {
        "get" => tally.add(key, &client.get(key)?.ok_or("a key is missing")?),
        "list" => client.execute(Get::new(keys()))?.pairs().for_each(|pair| tally.add(pair.key(), pair.value())),
        "scan" => {
            let mut scan = client.scan(Get::new(keys()))?;
            while let Some(pair) = scan.next_pair()? {
                tally.add(pair.key(), pair.value());
            }
        }
        "scan_copies" => {
            for pair in client.scan(Get::new(keys()))? {
                let pair = pair?;
                tally.keep(pair.key, pair.value);
            }
        }
        "watch" => {
            let (mut watch, goal) = (client.watch_keys(keys(), WatchOptions::new().revision(1)), tally.items + range.len());
            while tally.items < goal {
                for orlop::Event::Put(pair) | orlop::Event::Delete(pair) in watch.next(None)?.ok_or("the watch has ended")?.events() {
                    tally.add(pair.key(), pair.value());
                }
            }
        }
        "put" => {
            client.put(key, value)?;
            tally.add(key, value);
        }
        "put_ttl" => {
            client.execute(Put::new(key, value).ttl(TTL))?;
            tally.add(key, value);
        }
        "create_ttl" => tally.items += usize::from(client.create(new_key(), value, Some(TTL))?),
        "add" => tally.add_counter(client.add(&*COUNTER_KEY, 1, None)?.try_into()?),
        "txn" => {
            client.execute(range.clone().fold(Txn::new(), |txn, i| txn.then(Put::new(pairs.key(i), pairs.value(i)))))?;
            range.for_each(|i| tally.add(pairs.key(i), pairs.value(i)));
        }
        "lock" => {
            client.delete(client.lock(&tally.lock, session.ok_or("there is no session")?, None)?)?;
            tally.items += 1;
        }
        "elect" => {
            client.campaign(&tally.lock, value, TTL, None)?.resign()?;
            tally.items += 1;
        }
        _ => return Err(format!("no load is named {load}").into()),
    }
    Ok(())
}

fn main() -> Result {
    let run = |client: &Client, session| serve(|load, pairs, range, tally| call(client, session, load, pairs, range, tally));
    if argument(1) == "embedded" {
        let server = Server::start(&["--data-dir", &argument(2), "--log-level=error"])?;
        run(&server.client(), None)?;
        return Ok(server.close()?);
    }
    let client = Client::connect(&argument(2));
    let session = client.session(TTL)?;
    run(&client, Some(&session))
}
