/// \file
/// orlop.h for C++17 to C++23, with RAII and exceptions.
///
///     orlop::client etcd{"127.0.0.1:2379"};
///     etcd.put("greeting", "hello");
///     std::cout << etcd.get("greeting").value_or("nothing") << '\n';
///
/// The functions of orlop.h accept a client, a reply or a stream, so requests without a method here
/// are built there:
///
///     orlop::reply leases = orlop::call(orlop_leases(etcd));
///
/// Servers, clients, streams and sessions may be destroyed in any order, and close() may be called
/// from any thread. What depends on a closed object throws an error with ORLOP_CANCELLED.
#ifndef ORLOP_HPP
#define ORLOP_HPP

#include <chrono>
#include <cstdint>
#include <functional>
#include <initializer_list>
#include <iterator>
#include <map>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include <orlop.h>

namespace orlop {

inline orlop_bytes bytes(std::string_view s) noexcept
{
    return {s.data(), s.size()};
}
inline std::string_view view(orlop_bytes b) noexcept
{
    return {static_cast<const char *>(b.data), b.len};
}

/// A failure, with its gRPC status code.
class error : public std::runtime_error
{
  public:
    error(enum orlop_code code, const std::string &text) : std::runtime_error(text), code_(code) {}
    enum orlop_code code() const noexcept { return code_; }
    /// A stable name such as "PREFIX_FULL", or "": see orlop_reason().
    std::string_view reason() const noexcept { return orlop_reason(what()); }
    /// What a program can do about it, such as ORLOP_KIND_TIMEOUT.
    orlop_kind kind() const noexcept { return orlop_error_kind(code_, what()); }
    /// False if the write has changed nothing: see orlop_may_be_applied().
    bool may_be_applied() const noexcept { return orlop_may_be_applied(code_, what()); }

  private:
    enum orlop_code code_;
};

/// A disk is full, so the write was refused, the server cannot start, or a file was not saved.
class disk_full : public error
{
  public:
    using error::error;
};

/// Throws the error of the library as its most specific type.
[[noreturn]] inline void throw_error(enum orlop_code code, const char *text)
{
    if (std::string_view(orlop_reason(text)) == "DISK_FULL")
        throw disk_full(code, text);
    throw error(code, text);
}

/// Throws if the library would see only the beginning of `s`.
inline const char *c_string(const std::string &s)
{
    if (s.find('\0') != std::string::npos)
        throw error(ORLOP_INVALID_ARGUMENT, "a flag, option or path contains a zero byte");
    return s.c_str();
}

/// An array inside a reply. It keeps the reply alive, so a loop may run over that of a temporary.
template <class T> class list
{
  public:
    list(const T *first, std::size_t count, std::shared_ptr<const orlop_reply> owner = nullptr) noexcept : first_(first), count_(count), owner_(std::move(owner)) {}
    const T *begin() const noexcept { return first_; }
    const T *end() const noexcept { return first_ + count_; }
    std::size_t size() const noexcept { return count_; }
    bool empty() const noexcept { return count_ == 0; }
    const T &operator[](std::size_t i) const noexcept { return first_[i]; }

  private:
    const T *first_;
    std::size_t count_;
    std::shared_ptr<const orlop_reply> owner_;
};

template <auto Free> struct freed_by {
    template <class T> void operator()(T *p) const noexcept { Free(p); }
};

template <class T, class Free> T *not_moved(const std::unique_ptr<T, Free> &handle)
{
    if (handle == nullptr)
        throw error(ORLOP_CANCELLED, "the object was moved from");
    return handle.get();
}

/// A response. The accessors of orlop.h accept it too.
class reply
{
  public:
    explicit reply(orlop_reply *r) noexcept : r_(r, orlop_reply_free) {}
    reply(reply &&) noexcept = default;
    reply &operator=(reply &&) noexcept = default;
    operator const orlop_reply *() const noexcept { return r_.get(); }

    enum orlop_code code() const noexcept { return orlop_code(r_.get()); }
    /// Throws if it is an error.
    reply checked() &&
    {
        if (code() != ORLOP_OK)
            throw_error(code(), orlop_text(r_.get()));
        return reply(*this); // a copy: `std::move(r).checked();` leaves r usable
    }
    list<orlop_kv> pairs() const { return get<orlop_kv>(orlop_kvs); }
    list<orlop_event> events() const { return get<orlop_event>(orlop_events); }
    list<orlop_member> members() const { return get<orlop_member>(orlop_member_list); }
    list<orlop_alarm> alarms() const { return get<orlop_alarm>(orlop_alarm_list); }
    list<const char *> names() const { return get<const char *>(orlop_names); }
    /// nullptr if the key is absent.
    const orlop_kv *find(std::string_view key) const noexcept { return orlop_find(r_.get(), bytes(key)); }
    /// Of a view: its pairs that begin with `start`, or that lie from `first` up to `end`. See orlop_view_range().
    reply prefix(std::string_view start) const { return reply(orlop_view_prefix(r_.get(), bytes(start))).checked(); }
    reply range(std::string_view first, std::string_view end) const { return reply(orlop_view_range(r_.get(), bytes(first), bytes(end))).checked(); }
    std::int64_t count() const noexcept { return orlop_count(r_.get()); }
    std::int64_t number(enum orlop_number which) const noexcept { return orlop_number(r_.get(), which); }
    std::int64_t revision() const noexcept { return number(ORLOP_HEADER_REVISION); }

  private:
    reply(const reply &) = default;
    template <class T> list<T> get(const T *(*from)(const orlop_reply *, std::size_t *)) const
    {
        std::size_t count = 0;
        const T *first = from(r_.get(), &count);
        return {first, count, r_};
    }
    std::shared_ptr<orlop_reply> r_;
};

/// Runs a request, and throws if it fails.
inline reply call(orlop_request *r)
{
    return reply(orlop_call(r)).checked();
}

/// An option of a request, such as `{ORLOP_LIMIT, 10}`.
struct option {
    orlop_option name;
    std::int64_t value = 1;
};
inline orlop_request *with(orlop_request *r, std::initializer_list<option> options)
{
    for (const option &o : options)
        orlop_with(r, o.name, o.value);
    return r;
}

/// A request with many responses, such as a watch.
class stream
{
  public:
    /// Waits until the server has created a watch, which then reports every later write. If that fails, next() throws.
    explicit stream(orlop_request *r) : s_(orlop_retain(orlop_open(r, nullptr, nullptr))) { orlop_wait_ready(s_.get(), -1); }
    /// Also wakes the threads that wait for it.
    void close() noexcept { orlop_cancel(s_.get()); }
    operator orlop_stream *() const noexcept { return s_.get(); }

    /// The next response. Empty after the timeout (-1: none) or the last response. Throws the error that ended the stream.
    std::optional<reply> next(std::int64_t timeout_ms = -1)
    {
        if (orlop_reply *r = orlop_read(not_moved(s_), timeout_ms))
            return reply(r).checked();
        return std::nullopt;
    }
    /// For client::follow(): the contents at `revision` or later.
    reply view(std::int64_t revision = 0, std::int64_t timeout_ms = -1)
    {
        return reply(orlop_view(not_moved(s_), revision, timeout_ms)).checked();
    }

  private:
    std::unique_ptr<orlop_stream, freed_by<orlop_close>> s_;
};

/// The pairs of a range at one revision, in bounded memory, for one pass of a `for` loop.
///
/// A pair is valid until the iterator advances. The scan never ends short: begin() and `++` throw the error that ended it.
class scan
{
  public:
    class iterator
    {
      public:
        using iterator_category = std::input_iterator_tag;
        using value_type = orlop_kv;
        using difference_type = std::ptrdiff_t;
        using pointer = const orlop_kv *;
        using reference = const orlop_kv &;

        iterator() noexcept = default;
        explicit iterator(scan *s) : scan_(s->fill() ? s : nullptr) {}
        reference operator*() const noexcept { return scan_->page_[scan_->position_]; }
        pointer operator->() const noexcept { return &**this; }
        iterator &operator++()
        {
            scan_->position_++;
            return *this = iterator(scan_);
        }
        void operator++(int) { ++*this; }
        bool operator==(const iterator &other) const noexcept { return scan_ == other.scan_; }
        bool operator!=(const iterator &other) const noexcept { return scan_ != other.scan_; }

      private:
        scan *scan_ = nullptr;
    };

    /// `get` is a request of orlop_get(). Waits for the first page, so that the scan sees no later write.
    explicit scan(orlop_request *get) : stream_(get) { fill(); }
    iterator begin() { return iterator(this); }
    iterator end() const noexcept { return {}; }
    /// The revision of all pairs. A watch continues from this plus one.
    std::int64_t revision() const noexcept { return revision_; }
    /// Also wakes the thread that waits for a page.
    void close() noexcept { stream_.close(); }

  private:
    /// False at the end. With a filter, a page may be empty.
    bool fill()
    {
        while (position_ == page_.size() && more_) {
            page_ = {nullptr, 0}; // so that the next page can reuse its memory
            position_ = 0;

            const reply page = stream_.next().value();

            page_ = page.pairs();
            more_ = orlop_more(page);
            revision_ = page.revision();
        }
        return position_ < page_.size();
    }
    stream stream_;
    list<orlop_kv> page_{nullptr, 0};
    std::size_t position_ = 0;
    bool more_ = true;
    std::int64_t revision_ = 0;
};

/// A lease that is renewed as long as this object lives.
class session
{
  public:
    explicit session(orlop_request *r) : stream_(r), lease_(stream_.next()->number(ORLOP_LEASE_ID)) {}
    std::int64_t lease() const noexcept { return lease_; }
    /// True as soon as the lease may have expired. Waits up to `wait_ms` for that.
    bool lost(std::int64_t wait_ms = 0) { return stream_ == nullptr || reply(orlop_read(stream_, wait_ms)) != nullptr; }
    void close() noexcept { stream_.close(); }

  private:
    stream stream_;
    std::int64_t lease_;
};

/// The state of one member.
struct status {
    std::uint64_t member_id;
    std::uint64_t leader_id; ///< 0 if the member knows no leader.
    std::string version;     ///< The etcd version that it implements.
    std::int64_t revision, term, raft_index, applied_index, db_bytes, db_bytes_in_use;
    std::int64_t quota_bytes; ///< 0 from etcd before 3.6.
    bool is_learner;
    std::vector<std::string> errors; ///< Active alarms, and a missing leader.
};

/// A thread-safe client. Closing or destroying it ends its streams and sessions.
class client
{
  public:
    explicit client(const orlop_options &options) : c_(orlop_connect(&options)) {}
    explicit client(const char *endpoints = nullptr) : client(of(endpoints)) {}
    explicit client(orlop_client *c) noexcept : c_(c) {}
    operator orlop_client *() const noexcept { return c_.get(); }
    void close() noexcept { orlop_client_shutdown(c_.get()); }

    /// Empty if the key does not exist.
    std::optional<std::string> get(std::string_view key) const
    {
        reply r = call(orlop_get(not_moved(c_), bytes(key)));
        return r.pairs().empty() ? std::nullopt : std::optional<std::string>(orlop::view(r.pairs()[0].value));
    }
    /// The current revision of the store.
    std::int64_t revision() const { return call(orlop_revision(not_moved(c_))).revision(); }
    /// Returns the revision of the store.
    std::int64_t put(std::string_view key, std::string_view value, std::int64_t lease = 0) const
    {
        return call(orlop_with(orlop_put(not_moved(c_), bytes(key), bytes(value)), ORLOP_LEASE, lease)).revision();
    }
    /// The key is deleted after `ttl`, unless it is overwritten: see ORLOP_PUT_TTL.
    std::int64_t put(std::string_view key, std::string_view value, std::chrono::seconds ttl) const
    {
        return call(orlop_with(orlop_put(not_moved(c_), bytes(key), bytes(value)), ORLOP_PUT_TTL, ttl.count())).revision();
    }
    /// Puts only if the key does not exist. For a TTL, pass `{{ORLOP_PUT_TTL, 60}}`.
    bool create(std::string_view key, std::string_view value, std::initializer_list<option> options = {}) const
    {
        return orlop_succeeded(call(with(orlop_create(not_moved(c_), bytes(key), bytes(value)), options)));
    }
    /// Puts only if the value is `old`. It removes the key's TTL, unless ORLOP_PUT_TTL sets one or ORLOP_IGNORE_LEASE keeps it.
    bool replace(std::string_view key, std::string_view old, std::string_view value, std::initializer_list<option> options = {}) const
    {
        return orlop_succeeded(call(with(orlop_replace(not_moved(c_), bytes(key), bytes(old), bytes(value)), options)));
    }
    /// Adds to a decimal counter, and returns its new value. `ttl` applies only if the key has no TTL yet: see orlop_add().
    std::int64_t add(std::string_view key, std::int64_t amount = 1, std::optional<std::chrono::seconds> ttl = std::nullopt) const
    {
        orlop_request *r = orlop_add(not_moved(c_), bytes(key), amount);

        return call(ttl ? orlop_with(r, ORLOP_PUT_TTL, ttl->count()) : r).number(ORLOP_SUM);
    }
    /// Puts many pairs concurrently, those of one key in order. It is not atomic.
    std::int64_t put_all(const std::vector<std::pair<std::string, std::string>> &pairs) const
    {
        std::vector<orlop_kv> kvs(pairs.size());
        for (std::size_t i = 0; i < pairs.size(); i++) {
            kvs[i].key = bytes(pairs[i].first);
            kvs[i].value = bytes(pairs[i].second);
        }
        return call(orlop_put_all(not_moved(c_), kvs.data(), kvs.size())).revision();
    }
    /// Returns the number of deleted keys.
    std::int64_t remove(std::string_view key, std::initializer_list<option> options = {}) const
    {
        return call(with(orlop_delete(not_moved(c_), bytes(key)), options)).count();
    }
    reply list(std::string_view prefix, std::initializer_list<option> options = {}) const
    {
        return call(with(orlop_with(orlop_get(not_moved(c_), bytes(prefix)), ORLOP_PREFIX, 1), options));
    }
    /// Like list(), for more pairs than fit into memory. The loop may write meanwhile.
    orlop::scan scan(std::string_view prefix, std::initializer_list<option> options = {}) const
    {
        return orlop::scan(with(orlop_with(orlop_get(not_moved(c_), bytes(prefix)), ORLOP_PREFIX, 1), options));
    }
    /// The same for the keys from `first` up to `end`, exclusive.
    orlop::scan scan(std::string_view first, std::string_view end, std::initializer_list<option> options = {}) const
    {
        return orlop::scan(with(orlop_until(orlop_get(not_moved(c_), bytes(first)), bytes(end)), options));
    }
    stream watch(std::string_view key, std::initializer_list<option> options = {}) const
    {
        return stream(with(orlop_watch(not_moved(c_), bytes(key)), options));
    }
    /// Starts a watch cache of a prefix: see stream::view().
    stream follow(std::string_view prefix) const
    {
        return stream(orlop_with(orlop_follow(not_moved(c_), bytes(prefix)), ORLOP_PREFIX, 1));
    }
    orlop::session session(std::int64_t ttl) const { return orlop::session(orlop_session(not_moved(c_), ttl)); }

    /// The state of the member that the client is connected to.
    orlop::status status() const
    {
        const reply r = call(orlop_status(not_moved(c_)));
        const auto errors = r.names();

        return {static_cast<std::uint64_t>(r.number(ORLOP_MEMBER_ID)), static_cast<std::uint64_t>(r.number(ORLOP_LEADER_ID)),
                std::string(orlop::view(orlop_chunk(r))), r.revision(), r.number(ORLOP_TERM), r.number(ORLOP_RAFT_INDEX),
                r.number(ORLOP_APPLIED_INDEX), r.number(ORLOP_DB_BYTES), r.number(ORLOP_DB_BYTES_IN_USE),
                r.number(ORLOP_QUOTA_BYTES), r.number(ORLOP_IS_LEARNER) != 0, {errors.begin(), errors.end()}};
    }
    /// The members of the cluster. It needs a quorum.
    orlop::list<orlop_member> members() const { return call(orlop_members(not_moved(c_))).members(); }
    /// Removes a member for good, given its ID. It needs a quorum. A dead member counts as a voter until it is removed.
    void remove_member(std::uint64_t id) const { call(orlop_member_remove(not_moved(c_), id)); }
    /// The active alarms of all members.
    orlop::list<orlop_alarm> alarms() const { return call(orlop_alarms(not_moved(c_))).alarms(); }
    /// Clears an alarm. Remove its cause first, or it returns.
    void disarm(const orlop_alarm &alarm) const { call(orlop_alarm_disarm(not_moved(c_), alarm.member_id, alarm.type)); }
    /// Discards the history before `revision`. With ORLOP_PHYSICAL, waits until it is removed.
    void compact(std::int64_t revision, std::initializer_list<option> options = {}) const
    {
        call(with(orlop_compact(not_moved(c_), revision), options));
    }
    /// Saves an etcd snapshot file and returns its size: see orlop_snapshot_save().
    std::int64_t snapshot(const std::string &path, std::initializer_list<option> options = {}) const
    {
        const char *name = c_string(path);

        return reply(orlop_snapshot_save(stream(with(orlop_snapshot(not_moved(c_)), options)), name)).checked().count();
    }

  private:
    static orlop_options of(const char *endpoints)
    {
        orlop_options o{};
        o.struct_size = sizeof o;
        o.endpoints = endpoints;
        return o;
    }
    std::unique_ptr<orlop_client, freed_by<orlop_client_free>> c_;
};

/// The settings of a server. An empty string or 0 leaves an option unset.
struct server_options {
    std::string data_dir; ///< Created if it is missing. Required, unless `temporary` is set or a flag names the directory.
    std::string name;     ///< The name of this member.
    /// The name and peer URL of every member, including this one. The members form the cluster and rejoin it by themselves
    /// (`--auto-join`). For a host name, the member listens on 0.0.0.0.
    std::map<std::string, std::string> peers;
    /// With cert_file and key_file, mutual TLS between the members, and on https client URLs.
    std::string ca_file, cert_file, key_file;
    std::string backup_target;       ///< Of the continuous backup: `file:///DIR` or `s3://BUCKET/PREFIX`.
    std::uint64_t memory_budget = 0; ///< In bytes.
    std::vector<std::string> flags;  ///< Any server flags, which override the options other than data_dir.
    bool shared = false; ///< Several processes may open data_dir at once: see orlop_server_options.
    /// Gets the server's log, one JSON object at a time. It runs on a thread of its own, and must not throw or call the library.
    /// If it hangs, lines are lost, and closing the server does not wait for it.
    std::function<void(orlop_level, std::string_view line)> log = nullptr;
    /// Called once when the member stops by itself: after a disk error, or its removal from the cluster. The rules of `log` apply,
    /// so close the server on another thread.
    std::function<void(const error &)> failed = nullptr;
    bool temporary = false; ///< The data is deleted when the server stops, as in a test. It excludes data_dir, peers and shared.
};

/// Something that needs an operator: see server::problems().
struct problem {
    std::string code;   ///< For programs, such as `backup_failing`.
    std::string text;   ///< What is wrong.
    std::string advice; ///< What to do.
    enum orlop_problem_level level = ORLOP_PROBLEM_WARN; ///< ORLOP_PROBLEM_BAD if requests fail, or data is at risk.
};

/// An embedded server. Closing or destroying it closes its clients.
class server
{
  public:
    /// A temporary store. Only the literal `nullptr` asks for one, and not a null pointer, as from getenv().
    template <class Null = std::nullptr_t, class = std::enable_if_t<std::is_null_pointer_v<Null>>>
    explicit server(Null = nullptr, const std::vector<std::string> &flags = {})
    {
        start({}, {}, flags);
    }
    /// `flags` are server flags, such as `--name=a`.
    explicit server(const char *data_dir, const std::vector<std::string> &flags = {})
    {
        orlop_server_options o{};

        if (data_dir == nullptr)
            throw error(ORLOP_INVALID_ARGUMENT, "data_dir is a null pointer: name a directory, or leave it out for a temporary store");
        o.data_dir = data_dir;
        start(o, {}, flags);
    }
    /// The default log level is `error`, or `info` with server_options::log.
    explicit server(const server_options &options)
    {
        const auto text = [](const std::string &s) { return s.empty() ? nullptr : c_string(s); };
        orlop_server_options o{};
        std::string peers;

        if (options.temporary && !options.data_dir.empty())
            throw error(ORLOP_INVALID_ARGUMENT, "temporary and data_dir are both set: remove one");
        for (const auto &[name, url] : options.peers)
            peers.append(peers.empty() ? "" : ",").append(name).append("=").append(url);
        o.data_dir = options.temporary ? nullptr : c_string(options.data_dir);
        o.name = text(options.name);
        o.peers = text(peers);
        o.ca_file = text(options.ca_file);
        o.cert_file = text(options.cert_file);
        o.key_file = text(options.key_file);
        o.backup_target = text(options.backup_target);
        o.memory_budget = options.memory_budget;
        o.shared = options.shared;
        set_callbacks(o, options);
        start(o, {options.log ? "--log-level=info" : "--log-level=error"}, options.flags);
    }
    operator orlop_server *() const noexcept { return s_.get(); }
    /// Waits until the member has joined its cluster and serves requests. 0 only checks, and -1 has no timeout.
    /// An error with ORLOP_DEADLINE_EXCEEDED says what the member waits for. close() cancels the start.
    void wait(std::int64_t timeout_ms = -1) const
    {
        char why[1024];
        const enum orlop_code code = orlop_server_wait(not_moved(s_), timeout_ms, why, sizeof why);

        if (code != ORLOP_OK)
            throw_error(code, why);
    }
    /// What `orlopctl doctor` would find on this member, once it has lasted ten seconds: see orlop_server_problems().
    std::vector<problem> problems() const
    {
        std::size_t count = 0;
        const std::unique_ptr<orlop_problem, void (*)(orlop_problem *)> found(orlop_server_problems(not_moved(s_), &count),
                                                                              orlop_problems_free);
        std::vector<problem> all;

        all.reserve(count);
        for (const orlop_problem *p = found.get(); all.size() < count; p++)
            all.push_back({p->code, p->text, p->advice, orlop_problem_level(p)});
        return all;
    }
    /// An in-process client with root access. `timeout_ms` is that of each request; 0 is none.
    orlop::client client(std::uint64_t timeout_ms = 0) const
    {
        orlop_options o{};

        o.struct_size = sizeof o;
        o.call_timeout_ms = timeout_ms;
        return orlop::client(orlop_server_client_with(not_moved(s_), &o));
    }
    /// A URL for any etcd client. The first call opens a free loopback port: see orlop_server_endpoint().
    std::string endpoint() const
    {
        char why[512];
        const char *url = orlop_server_endpoint(not_moved(s_), why, sizeof why);

        if (url == nullptr)
            throw_error(ORLOP_FAILED_PRECONDITION, why);
        return url;
    }
    /// Stops the server. Returns an error if its backup may lack the last writes: see orlop_server_close().
    std::optional<error> close() noexcept
    {
        char why[2048];
        const enum orlop_code code = orlop_server_close(s_.get(), why, sizeof why);

        return code == ORLOP_OK ? std::nullopt : std::optional(error(code, why));
    }

  private:
    /// A call of `log` holds a reference, because one that hangs outlives the server.
    struct callbacks : server_options, std::enable_shared_from_this<callbacks> {
        explicit callbacks(const server_options &options) : server_options(options) {}
    };
    /// It holds the callbacks, so that they outlive the server, also in a move assignment.
    struct stopper {
        std::shared_ptr<callbacks> options;
        void operator()(orlop_server *s) const noexcept { orlop_server_stop(s); }
    };
    void set_callbacks(orlop_server_options &o, const server_options &options)
    {
        s_.get_deleter().options = std::make_shared<callbacks>(options);
        o.ctx = s_.get_deleter().options.get();
        if (options.log)
            o.log = [](void *ctx, orlop_level level, const char *line) noexcept {
                static_cast<callbacks *>(ctx)->weak_from_this().lock()->log(level, line);
            };
        if (options.failed)
            o.failed = [](void *ctx, const char *why) noexcept {
                static_cast<callbacks *>(ctx)->failed(error(ORLOP_UNAVAILABLE, std::string("the embedded server has failed: ") + why));
            };
    }
    void start(orlop_server_options o, std::vector<const char *> list, const std::vector<std::string> &flags)
    {
        char why[512];

        for (const std::string &flag : flags)
            list.push_back(c_string(flag));
        list.push_back(nullptr);
        o.struct_size = sizeof o;
        o.flags = list.data();
        s_.reset(orlop_server_start(&o, why, sizeof why));
        if (s_ == nullptr)
            throw_error(ORLOP_FAILED_PRECONDITION, why);
    }
    std::unique_ptr<orlop_server, stopper> s_;
};

} // namespace orlop

#endif
