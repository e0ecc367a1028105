//! Runs the tests of tests/client/twenty.txt.
//!
//!     twenty ENDPOINTS PREFIX < twenty.txt
use orlop::{Client, Event, Follow, Keys, Pair, Reply, Result, Session, Watch};
use std::collections::{HashMap, VecDeque};
use std::io::BufRead;
use std::time::Duration;

const PATIENCE: Duration = Duration::from_secs(20);
const SHORT: Duration = Duration::from_millis(300);

fn unquote(word: &str) -> Vec<u8> {
    let mut parts = word.split("\\x");
    let mut out = parts.next().unwrap().replace("\"\"", "").into_bytes();
    for part in parts {
        out.push(u8::from_str_radix(&part[..2], 16).unwrap());
        out.extend(part[2..].bytes());
    }
    out
}

fn quote(data: &[u8]) -> String {
    let one = |b: &u8| if b.is_ascii_graphic() { char::from(*b).to_string() } else { format!("\\x{b:02x}") };
    if data.is_empty() { "\"\"".into() } else { data.iter().map(one).collect() }
}

fn yes_or_no(answer: bool) -> String {
    if answer { "yes" } else { "no" }.into()
}

struct Test<'c> {
    etcd: &'c Client<'static>,
    prefix: Vec<u8>,
    mark: i64,
    last: i64,
    watch: Option<Watch<'c>>,
    follow: Option<Follow<'c>>,
    events: VecDeque<String>,
    sessions: HashMap<String, Session<'c>>,
}

impl<'c> Test<'c> {
    fn new(etcd: &'c Client<'static>, prefix: String) -> Self {
        let prefix = prefix.into_bytes();
        Test { etcd, prefix, mark: 0, last: 0, watch: None, follow: None, events: VecDeque::new(), sessions: HashMap::new() }
    }
    fn key(&self, word: &str) -> Vec<u8> {
        [self.prefix.clone(), unquote(word)].concat()
    }
    fn shown(&self, p: Pair<'_>) -> String {
        format!("{}={}", quote(&p.key()[self.prefix.len()..]), quote(p.value()))
    }
    fn list(&self, r: &Reply) -> String {
        let all: Vec<_> = r.pairs().map(|p| self.shown(p)).collect();
        if all.is_empty() { "-".into() } else { all.join(" ") }
    }
    fn scan(&self, prefix: Vec<u8>) -> Result<String> {
        let (mut scan, mut all) = (self.etcd.scan(Keys::prefix(prefix))?, Vec::new());
        while let Some(pair) = scan.next_pair()? {
            all.push(self.shown(pair));
        }
        Ok(if all.is_empty() { "-".into() } else { all.join(" ") })
    }
    fn ok(&mut self, revision: i64) -> String {
        self.last = revision;
        "ok".into()
    }
    fn tell(&mut self, r: Option<Reply>) {
        let Some(r) = r else { return self.events.push_back("nothing".into()) };
        let told: Vec<_> = r.events().map(|e| match e {
            Event::Put(p) => format!("+{}", self.shown(p)),
            Event::Delete(p) => format!("-{}", quote(&p.key()[self.prefix.len()..])),
        }).collect();
        self.events.extend(told);
    }
    fn value(&self, word: &str, revision: i64) -> Result<String> {
        Ok(self.etcd.get_at(self.key(word), revision)?.map_or("-".into(), |v| quote(&v)))
    }
    fn gone(&self, word: &str) -> Result<String> {
        let mut follow = self.etcd.follow(self.key(word));
        while follow.view(0, None)?.count() > 0 {
            if follow.changes(Some(PATIENCE))?.is_none() {
                return Ok("no".into());
            }
        }
        Ok("yes".into())
    }
    fn step(&mut self, w: &[&str]) -> Result<String> {
        let etcd = self.etcd;
        let key = w.get(1).map(|word| self.key(word)).unwrap_or_default();
        let done = Ok(String::new());
        match w[0] {
            "put" => etcd.put(key, unquote(w[2])).map(|r| self.ok(r)),
            "nameless" => etcd.put("", "1").map(|r| self.ok(r)),
            "get" => self.value(w[1], 0),
            "delete" => Ok(etcd.delete(key)?.to_string()),
            "list" => Ok(self.list(&etcd.list(key)?)),
            "scan" => self.scan(key),
            "put-ttl" => etcd.put_with_ttl(key, w[2], w[3].parse().unwrap()).map(|r| self.ok(r)),
            "granted-ttl" => Ok(etcd.time_to_live(etcd.pair(key)?.unwrap().lease, false)?.unwrap().granted_ttl.to_string()),
            "count" => Ok(etcd.count(key)?.to_string()),
            "fill" => {
                let text = |i: u32| i.to_string().into_bytes();
                let pairs: Vec<_> = (0..w[2].parse().unwrap()).map(|i| ([key.clone(), text(i)].concat(), text(i))).collect();
                etcd.put_all(&pairs).map(|r| self.ok(r))
            }
            "create" => etcd.replace(key, None, w[2]).map(yes_or_no),
            "swap" => etcd.replace(key, Some(w[2].as_bytes()), w[3]).map(yes_or_no),
            "mark" => {
                self.mark = etcd.list(&self.prefix)?.revision();
                done
            }
            "past" => self.value(w[1], self.mark),
            "future" => self.value(w[1], i64::MAX),
            "compact" => etcd.compact(self.last).map(|()| "ok".into()),
            "watch" => {
                self.mark = etcd.list(&self.prefix)?.revision();
                self.watch = Some(etcd.watch(key, self.mark + 1));
                done
            }
            "watch-past" => {
                self.watch = Some(etcd.watch(key, self.mark + 1));
                done
            }
            "follow" => {
                self.follow = Some(etcd.follow(key));
                done
            }
            "event" | "change" => {
                while self.events.is_empty() {
                    let r = match w[0] {
                        "event" => self.watch.as_mut().unwrap().next(Some(PATIENCE))?,
                        _ => self.follow.as_mut().unwrap().changes(Some(PATIENCE))?,
                    };
                    self.tell(r);
                }
                Ok(self.events.pop_front().unwrap())
            }
            "view" => Ok(self.list(&self.follow.as_ref().unwrap().view(self.last, Some(PATIENCE))?)),
            "session" => {
                self.sessions.insert(w[1].into(), etcd.session(w[2].parse().unwrap())?);
                done
            }
            "hold" => etcd.put_with(key, w[2], self.sessions[w[3]].lease()).map(|r| self.ok(r)),
            "end" => {
                self.sessions.remove(w[1]);
                done
            }
            "gone" => self.gone(w[1]),
            "revoke" => etcd.revoke(self.sessions[w[1]].lease()).map(|()| "ok".into()),
            "lost" => Ok(yes_or_no(self.sessions.get_mut(w[1]).unwrap().lost(PATIENCE))),
            "lock" => {
                let free = w[2] == "one" || !self.sessions.contains_key("one");
                etcd.lock(key, &self.sessions[w[2]], Some(if free { PATIENCE } else { SHORT })).map(|_| "ok".into())
            }
            "nobody" => Client::connect("unix:///nonexistent/socket").get("a").map(|_| "-".into()),
            other => panic!("{other} is no step"),
        }
    }
}

fn main() {
    let arguments: Vec<_> = std::env::args().collect();
    let etcd = Client::connect(&arguments[1]);
    let (mut count, mut failed, mut name) = (0, 0, String::new());
    let mut test = Test::new(&etcd, String::new());

    for line in std::io::stdin().lock().lines().map(|l| l.unwrap()) {
        let (words, wanted) = line.split_once("->").unwrap_or((&line, ""));
        let words: Vec<_> = words.split_whitespace().collect();
        if words.is_empty() || words[0].starts_with('#') {
            continue;
        }
        if words[0] == "test" {
            count += 1;
            name = line.clone();
            test = Test::new(&etcd, format!("{}{count}/", arguments[2]));
            continue;
        }
        let got = test.step(&words).unwrap_or_else(|e| e.name.into());
        if got != wanted.trim() {
            println!("{name}: {}, but it is {got}", line.trim());
            failed += 1;
        }
    }
    println!("{count} tests, {failed} failed");
    std::process::exit(i32::from(failed > 0 || count != 20));
}
