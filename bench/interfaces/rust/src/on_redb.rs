//! The loads on redb, whose default is to sync every commit. Only scan_copies copies a key or a value.
use std::ops::Range;
use std::time::{SystemTime, UNIX_EPOCH};

use orlop_loads::{argument, new_key, serve, Pairs, Result, Tally, COUNTER_KEY, TTL};
use redb::{Database, ReadableDatabase, ReadableTable, TableDefinition, WriteTransaction};

const PAIRS: TableDefinition<&[u8], &[u8]> = TableDefinition::new("pairs");
const EXPIRY: TableDefinition<(u64, &[u8]), ()> = TableDefinition::new("expiry");

fn expire(txn: &WriteTransaction, key: &[u8]) -> Result {
    txn.open_table(EXPIRY)?.insert((SystemTime::now().duration_since(UNIX_EPOCH)?.as_secs() + TTL as u64, key), ())?;
    Ok(())
}

fn create(db: &Database, key: &[u8], value: &[u8]) -> Result<bool> {
    let txn = db.begin_write()?;
    let mut table = txn.open_table(PAIRS)?;
    if table.get(key)?.is_some() {
        return Ok(false);
    }
    table.insert(key, value)?;
    drop(table);
    expire(&txn, key)?;
    txn.commit()?;
    Ok(true)
}

fn increment(db: &Database, key: &[u8]) -> Result<usize> {
    let txn = db.begin_write()?;
    let mut table = txn.open_table(PAIRS)?;
    let value = match table.get(key)? {
        Some(old) => std::str::from_utf8(old.value())?.parse::<usize>()? + 1,
        None => 1,
    };
    table.insert(key, value.to_string().as_bytes())?;
    drop(table);
    txn.commit()?;
    Ok(value)
}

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
        "scan_copies" => {
            for pair in db.begin_read()?.open_table(PAIRS)?.range(key..pairs.key(range.end))? {
                let (key, value) = pair?;
                tally.keep(key.value().to_vec(), value.value().to_vec());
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
                expire(&txn, key)?;
            }
            txn.commit()?;
        }
        "create_ttl" => tally.items += usize::from(create(db, new_key().as_bytes(), pairs.value(range.start))?),
        "add" => tally.add_counter(increment(db, COUNTER_KEY.as_bytes())?),
        _ => return Err(format!("no load is named {load}").into()),
    }
    Ok(())
}

fn main() -> Result {
    let db = Database::create(argument(2))?;
    serve(|load, pairs, range, tally| call(&db, load, pairs, range, tally))
}
