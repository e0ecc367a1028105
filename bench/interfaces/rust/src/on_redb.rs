//! The loads on redb, whose default is to sync every commit. No read copies a key or a value.
use std::ops::Range;
use std::time::{SystemTime, UNIX_EPOCH};

use orlop_loads::{argument, serve, Pairs, Result, Tally, TTL};
use redb::{Database, ReadableDatabase, ReadableTable, TableDefinition};

const PAIRS: TableDefinition<&[u8], &[u8]> = TableDefinition::new("pairs");
const EXPIRY: TableDefinition<(u64, &[u8]), ()> = TableDefinition::new("expiry");

fn call(db: &Database, load: &str, pairs: &Pairs, range: Range<usize>, tally: &mut Tally) -> Result {
    let key = pairs.key(range.start);
    match load {
        "get" => tally.add(key, db.begin_read()?.open_table(PAIRS)?.get(key)?.ok_or("a key is missing")?.value()),
        "list" | "scan" => {
            for pair in db.begin_read()?.open_table(PAIRS)?.range(key..pairs.key(range.end))? {
                let (key, value) = pair?;
                tally.add(key.value(), value.value());
            }
        }
        "put" | "put_ttl" | "txn" => {
            let txn = db.begin_write()?;
            let mut table = txn.open_table(PAIRS)?;
            for i in range {
                table.insert(pairs.key(i), pairs.value(i))?;
                tally.add(pairs.key(i), pairs.value(i));
            }
            drop(table);
            if load == "put_ttl" {
                txn.open_table(EXPIRY)?.insert((SystemTime::now().duration_since(UNIX_EPOCH)?.as_secs() + TTL as u64, key), ())?;
            }
            txn.commit()?;
        }
        _ => return Err(format!("no load is named {load}").into()),
    }
    Ok(())
}

fn main() -> Result {
    let db = Database::create(argument(2))?;
    serve(|load, pairs, range, tally| call(&db, load, pairs, range, tally))
}
