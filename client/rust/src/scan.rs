//! Scans. The library reads the pages, and keeps them at one revision.
use std::fmt;
use std::iter::FusedIterator;

use crate::stream::Stream;
use crate::{Client, Get, KeyValue, Pair, Reply, Result};

/// The page that a scan is reading, and the position in it.
pub(crate) struct Page {
    /// None once it is used up.
    reply: Option<Reply>,
    taken: usize,
    len: usize,
    more: bool,
    pub(crate) revision: i64,
}

impl Page {
    pub(crate) fn new(reply: Reply) -> Self {
        Page { taken: 0, len: reply.pairs().len(), more: reply.more(), revision: reply.revision(), reply: Some(reply) }
    }
    /// True if it is used up, and another one follows. It then frees its pairs, so that the next page can reuse their memory.
    #[inline]
    pub(crate) fn make_room(&mut self) -> bool {
        if self.taken < self.len {
            return false;
        }
        self.reply = None;
        self.more
    }
    #[inline]
    pub(crate) fn take(&mut self) -> Option<Pair<'_>> {
        let pair = self.reply.as_ref()?.pair_at(self.taken);
        self.taken += 1;
        pair
    }
}

impl fmt::Debug for Page {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Page").field("revision", &self.revision).field("more", &self.more).finish_non_exhaustive()
    }
}

/// The pairs of a range at one revision, sorted by key, in bounded memory. Drop it to stop early.
///
/// After a lost connection it resumes after its last key. To outlast the restart of a server, the client needs an
/// [`crate::Options::timeout`] that is longer than the restart.
///
/// It never ends short without an error: [`crate::ErrorKind::Compacted`] if its revision is gone, [`crate::ErrorKind::Unavailable`]
/// if no member can be reached, or [`crate::ErrorKind::Timeout`] if a page takes longer than the client's timeout. The iterator
/// ends after it has returned an error.
///
/// ```no_run
/// # let etcd = orlop::Client::connect("127.0.0.1:2379");
/// for pair in etcd.scan(orlop::Keys::prefix("jobs/"))? {
///     etcd.delete(pair?.key)?;
/// }
/// # Ok::<(), orlop::Error>(())
/// ```
#[derive(Debug)]
#[must_use]
pub struct Scan {
    stream: Stream,
    page: Page,
    failed: bool,
}

impl Scan {
    /// The revision of all its pairs. A watch from the next revision reports every later change.
    pub fn revision(&self) -> i64 {
        self.page.revision
    }
    /// The next pair, without the copy that the iterator makes. None at the end. After an error, every call returns that error.
    #[inline]
    pub fn next_pair(&mut self) -> Result<Option<Pair<'_>>> {
        while self.page.make_room() {
            self.page = Page::new(self.stream.wait()?);
        }
        Ok(self.page.take())
    }
}

impl Iterator for Scan {
    type Item = Result<KeyValue>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.failed {
            return None;
        }
        let item = self.next_pair().map(|pair| pair.map(KeyValue::from));
        self.failed = item.is_err();
        item.transpose()
    }
}

impl FusedIterator for Scan {}

impl Client<'_> {
    /// Starts a scan of some [`crate::Keys`], or of a range such as `"a".."b"`, as they are now, and waits for its first page.
    /// The loop over it may write.
    ///
    /// For a revision, a limit, descending keys or no values, pass a [`Get`]. One that sorts by another field, or only counts, is refused.
    pub fn scan(&self, range: impl Into<Get>) -> Result<Scan> {
        let stream = Stream::open(self, range.into().for_scan()?.request(self.raw()));
        Ok(Scan { page: Page::new(stream.wait()?), stream, failed: false })
    }
}
