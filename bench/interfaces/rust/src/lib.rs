//! The loop of a load program, which bench/interfaces/sides.py describes.
use std::ops::Range;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::LazyLock;
use std::time::UNIX_EPOCH;
use std::{env, fs, hint, io, thread};

pub type Result<T = ()> = std::result::Result<T, Box<dyn std::error::Error>>;

pub const TTL: i64 = 3600;
const DISTINCT_VALUES: usize = 1000;

/// No other run of a load program uses it, or the keys below it.
pub static COUNTER_KEY: LazyLock<String> = LazyLock::new(|| format!("own/{}", UNIX_EPOCH.elapsed().unwrap_or_default().as_nanos()));

pub fn new_key() -> String {
    static COUNT: AtomicUsize = AtomicUsize::new(0);
    format!("{}/{}", *COUNTER_KEY, COUNT.fetch_add(1, Ordering::Relaxed))
}

#[derive(Default)]
pub struct Tally {
    pub items: usize,
    sum: usize,
    /// No other thread takes it.
    pub lock: String,
}

impl Tally {
    pub fn add(&mut self, key: &[u8], value: &[u8]) {
        self.items += 1;
        self.sum += usize::from(key[key.len() - 1]) + value.len();
    }

    /// For a copy, which the compiler must not leave out.
    pub fn keep(&mut self, key: Vec<u8>, value: Vec<u8>) {
        let (key, value) = hint::black_box((key, value));
        self.add(&key, &value);
    }

    pub fn add_counter(&mut self, value: usize) {
        self.items += 1;
        self.sum += value;
    }
}

pub struct Pairs {
    keys: Vec<Vec<u8>>,
    values: Vec<u8>,
}

impl Pairs {
    pub fn key(&self, i: usize) -> &[u8] {
        &self.keys[i]
    }

    pub fn value(&self, i: usize) -> &[u8] {
        let size = self.values.len() / DISTINCT_VALUES;
        &self.values[i % DISTINCT_VALUES * size..][..size]
    }
}

pub fn argument(number: usize) -> String {
    env::args().nth(number).expect("usage: PROGRAM ENGINE TARGET VALUES KEYS")
}

/// `call` makes one call of the named load, for a range of the pairs.
pub fn serve(call: impl Fn(&str, &Pairs, Range<usize>, &mut Tally) -> Result + Sync) -> Result {
    let keys = (0..=argument(4).parse::<usize>()?).map(|i| format!("bench/item-{i:06}").into_bytes()).collect();
    let pairs = Pairs { keys, values: fs::read(argument(3))? };
    for line in io::stdin().lines() {
        let line = line?;
        let words: Vec<_> = line.split(' ').collect();
        let [size, stride, threads, calls]: [usize; 4] = [words[1].parse()?, words[2].parse()?, words[3].parse()?, words[4].parse()?];
        let work = &|thread| {
            let mut tally = Tally { lock: format!("lock/{thread}"), ..Tally::default() };
            for i in (thread..calls).step_by(threads) {
                let first = i * stride % (pairs.keys.len() - size);
                call(words[0], &pairs, first..first + size, &mut tally).expect("a call has failed");
            }
            tally
        };
        let (items, sum) = thread::scope(|scope| {
            let running: Vec<_> = (0..threads).map(|thread| scope.spawn(move || work(thread))).collect();
            let tallies = running.into_iter().map(|each| each.join().expect("a thread has failed"));
            tallies.fold((0, 0), |(items, sum), tally| (items + tally.items, sum + tally.sum))
        });
        println!("{items} {sum}");
    }
    Ok(())
}
