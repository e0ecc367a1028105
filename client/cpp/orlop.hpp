// orlop.hpp -- orlop.h in C++17: what has to be freed frees itself, and errors are exceptions.
//
//     orlop::client etcd{"127.0.0.1:2379"};
//     etcd.put("greeting", "hello");
//     std::cout << etcd.get("greeting").value_or("nothing") << '\n';
//
// Nothing is hidden: a client, a reply and a stream are taken by every function of orlop.h, and a
// request that has no name here is made there:
//
//     orlop::reply members = orlop::call(orlop_members(etcd));
//
// Servers, clients, streams and sessions may be destroyed in any order, and close() may be called
// from any thread. What depends on a closed object throws an error with ORLOP_CANCELLED.
#ifndef ORLOP_HPP
#define ORLOP_HPP

#include <cstdint>
#include <initializer_list>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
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

class error : public std::runtime_error
{
  public:
    error(enum orlop_code code, const std::string &text) : std::runtime_error(text), code_(code) {}
    enum orlop_code code() const noexcept { return code_; }

  private:
    enum orlop_code code_;
};

// An array of the library's. It keeps its reply alive, so a loop may run over a temporary's.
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

class reply
{
  public:
    explicit reply(orlop_reply *r) noexcept : r_(r, orlop_reply_free) {}
    reply(reply &&) noexcept = default;
    reply &operator=(reply &&) noexcept = default;
    operator const orlop_reply *() const noexcept { return r_.get(); }

    enum orlop_code code() const noexcept { return orlop_code(r_.get()); }
    // Throws what went wrong, if something did.
    reply checked() &&
    {
        if (code() != ORLOP_OK)
            throw error(code(), orlop_text(r_.get()));
        return reply(*this); // a copy: `std::move(r).checked();` leaves r usable
    }
    list<orlop_kv> pairs() const { return get<orlop_kv>(orlop_kvs); }
    list<orlop_event> events() const { return get<orlop_event>(orlop_events); }
    // nullptr: the key is not there
    const orlop_kv *find(std::string_view key) const noexcept { return orlop_find(r_.get(), bytes(key)); }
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

// Runs a request; throws if it is refused.
inline reply call(orlop_request *r)
{
    return reply(orlop_call(r)).checked();
}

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

class stream
{
  public:
    // Waits until the server has created a watch, which then reports every later write. If that fails, next() throws.
    explicit stream(orlop_request *r) : s_(orlop_retain(orlop_open(r, nullptr, nullptr))) { orlop_wait_ready(s_.get(), -1); }
    // Also wakes the threads that wait for it.
    void close() noexcept { orlop_cancel(s_.get()); }
    operator orlop_stream *() const noexcept { return s_.get(); }

    // Nothing: none came in time (-1: waits for ever), or it has ended well. Throws how it ended badly.
    std::optional<reply> next(std::int64_t timeout_ms = -1)
    {
        if (orlop_reply *r = orlop_read(not_moved(s_), timeout_ms))
            return reply(r).checked();
        return std::nullopt;
    }
    // Of client::follow(): everything, as of this revision or a later one.
    reply view(std::int64_t revision = 0, std::int64_t timeout_ms = -1)
    {
        return reply(orlop_view(not_moved(s_), revision, timeout_ms)).checked();
    }

  private:
    std::unique_ptr<orlop_stream, freed_by<orlop_close>> s_;
};

// A lease that is renewed as long as this object lives. lost() asks whether it still is one.
class session
{
  public:
    explicit session(orlop_request *r) : stream_(r), lease_(stream_.next()->number(ORLOP_LEASE_ID)) {}
    std::int64_t lease() const noexcept { return lease_; }
    bool lost(std::int64_t wait_ms = 0) { return stream_ == nullptr || reply(orlop_read(stream_, wait_ms)) != nullptr; }
    void close() noexcept { stream_.close(); }

  private:
    stream stream_;
    std::int64_t lease_;
};

// Closing or destroying it ends its streams and sessions.
class client
{
  public:
    explicit client(const orlop_options &options) : c_(orlop_connect(&options)) {}
    explicit client(const char *endpoints = nullptr) : client(of(endpoints)) {}
    explicit client(orlop_client *c) noexcept : c_(c) {}
    operator orlop_client *() const noexcept { return c_.get(); }
    void close() noexcept { orlop_client_shutdown(c_.get()); }

    std::optional<std::string> get(std::string_view key) const
    {
        reply r = call(orlop_get(not_moved(c_), bytes(key)));
        return r.pairs().empty() ? std::nullopt : std::optional<std::string>(orlop::view(r.pairs()[0].value));
    }
    // The revision of what was done; see stream::view().
    std::int64_t put(std::string_view key, std::string_view value, std::int64_t lease = 0) const
    {
        return call(orlop_with(orlop_put(not_moved(c_), bytes(key), bytes(value)), ORLOP_LEASE, lease)).revision();
    }
    std::int64_t put_all(const std::vector<std::pair<std::string, std::string>> &pairs) const
    {
        std::vector<orlop_kv> kvs(pairs.size());
        for (std::size_t i = 0; i < pairs.size(); i++) {
            kvs[i].key = bytes(pairs[i].first);
            kvs[i].value = bytes(pairs[i].second);
        }
        return call(orlop_put_all(not_moved(c_), kvs.data(), kvs.size())).revision();
    }
    // How many there were.
    std::int64_t remove(std::string_view key, std::initializer_list<option> options = {}) const
    {
        return call(with(orlop_delete(not_moved(c_), bytes(key)), options)).count();
    }
    reply list(std::string_view prefix, std::initializer_list<option> options = {}) const
    {
        return call(with(orlop_with(orlop_get(not_moved(c_), bytes(prefix)), ORLOP_PREFIX, 1), options));
    }
    stream watch(std::string_view key, std::initializer_list<option> options = {}) const
    {
        return stream(with(orlop_watch(not_moved(c_), bytes(key)), options));
    }
    stream follow(std::string_view prefix) const
    {
        return stream(orlop_with(orlop_follow(not_moved(c_), bytes(prefix)), ORLOP_PREFIX, 1));
    }
    orlop::session session(std::int64_t ttl) const { return orlop::session(orlop_session(not_moved(c_), ttl)); }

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

// A member inside the program. Closing or destroying it closes its clients.
class server
{
  public:
    // `data_dir` nullptr: a temporary one. `flags` are etcd's, "--name=a".
    explicit server(const char *data_dir = nullptr, const std::vector<std::string> &flags = {})
    {
        std::vector<const char *> list;
        orlop_server_options o{};
        char why[512];

        for (const std::string &flag : flags) {
            if (flag.find('\0') != std::string::npos)
                throw error(ORLOP_INVALID_ARGUMENT, "a flag contains a zero byte");
            list.push_back(flag.c_str());
        }
        list.push_back(nullptr);
        o.struct_size = sizeof o;
        o.data_dir = data_dir;
        o.flags = list.data();
        s_.reset(orlop_server_start(&o, why, sizeof why));
        if (s_ == nullptr)
            throw error(ORLOP_FAILED_PRECONDITION, why);
    }
    operator orlop_server *() const noexcept { return s_.get(); }
    orlop::client client() const { return orlop::client(orlop_server_client(not_moved(s_))); }
    // A URL for any etcd client. The first call opens a free loopback port: see orlop_server_endpoint().
    std::string endpoint() const
    {
        char why[512];
        const char *url = orlop_server_endpoint(not_moved(s_), why, sizeof why);

        if (url == nullptr)
            throw error(ORLOP_FAILED_PRECONDITION, why);
        return url;
    }
    void close() noexcept { orlop_server_shutdown(s_.get()); }

  private:
    std::unique_ptr<orlop_server, freed_by<orlop_server_stop>> s_;
};

} // namespace orlop

#endif
