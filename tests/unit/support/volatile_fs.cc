#include "tests/unit/support/volatile_fs.h"

#define FUSE_USE_VERSION 31
#include <fuse3/fuse.h>
#include <fuse3/fuse_lowlevel.h>
#include <poll.h>
#include <sys/wait.h>
#include <unistd.h>
#include <cstring>
#include <deque>
#include <filesystem>
#include <fstream>
#include <map>
#include <vector>
#include "core/base/check.h"

namespace skua::test {
namespace {

constexpr u64 kSector = 512;
constexpr unsigned kLimitSeconds = 200;
using Path = std::filesystem::path;

// A sparse file. A sector without bytes is allocated and reads as zeros.
struct Content {
    std::map<u64, std::shared_ptr<const std::string>> sectors;
    u64 size = 0;

    std::string sector(u64 n) const {
        const auto it = sectors.find(n);
        return it != sectors.end() && it->second ? *it->second : std::string(kSector, '\0');
    }
};

struct File {
    Content now, synced;
    std::vector<Content> changes; // since the last sync: the sectors that each one changed, and the size after it

    void write(u64 at, std::string_view bytes) {
        Content& change = changes.emplace_back();
        change.size = now.size = std::max(now.size, at + bytes.size());
        while (!bytes.empty()) {
            std::string sector = now.sector(at / kSector);
            const u64 n = bytes.copy(&sector[at % kSector], kSector - at % kSector);
            change.sectors[at / kSector] = now.sectors[at / kSector] = std::make_shared<std::string>(std::move(sector));
            bytes.remove_prefix(n);
            at += n;
        }
    }
    void punch(u64 from, u64 to) {
        Content& change = changes.emplace_back();
        change.size = now.size;
        auto it = now.sectors.lower_bound((from + kSector - 1) / kSector);
        for (; it != now.sectors.end() && it->first < to / kSector; it = now.sectors.erase(it))
            change.sectors[it->first] = nullptr;
    }
    Content afterCrash(Random& random) const {
        enum Fate : u8 { kLost, kKept, kTorn, kFates };
        Content left = synced;
        for (const Content& change : changes) {
            const u64 fate = random.below(kFates);
            if (fate == kLost) continue;
            left.size = change.size;
            for (const auto& [n, bytes] : change.sectors)
                if (fate == kKept || random.below(2) == 0) left.sectors[n] = bytes;
        }
        return left;
    }
};

using Names = std::map<std::string, std::size_t>; // to indices of files

} // namespace

struct VolatileFs::State {
    fuse* session = nullptr;
    bool mounted = false;
    std::deque<File> files;
    std::map<Path, std::vector<Names>> folders{{"/", {Names()}}}; // each state since the last sync; the last is current
    std::function<void()> before_sync;
    std::string ignored;

    const std::size_t* find(const Path& path) const {
        const Names& names = folders.at(path.parent_path()).back();
        const auto it = names.find(path.filename());
        return it == names.end() ? nullptr : &it->second;
    }
    Names& changeFolderOf(const Path& path) {
        auto& states = folders.at(path.parent_path());
        return states.emplace_back(Names(states.back()));
    }
    bool syncs(std::string_view path) const {
        before_sync();
        return ignored.empty() || !path.contains(ignored);
    }
};

namespace {

VolatileFs::State& fs() { return *static_cast<VolatileFs::State*>(fuse_get_context()->private_data); }

void addLookups(fuse_operations& o) {
    o.getattr = [](const char* path, struct stat* out, fuse_file_info*) {
        out->st_nlink = 1;
        out->st_mode = S_IFDIR | 0700;
        if (fs().folders.contains(path)) return 0;
        const std::size_t* file = fs().find(path);
        if (!file) return -ENOENT;
        out->st_mode = S_IFREG | 0600;
        out->st_size = static_cast<off_t>(fs().files[*file].now.size);
        out->st_blocks = static_cast<blkcnt_t>(fs().files[*file].now.sectors.size());
        return 0;
    };
    o.statfs = [](const char*, struct statvfs* out) {
        out->f_bsize = out->f_frsize = 4096;
        out->f_blocks = out->f_bfree = out->f_bavail = 1u << 20;
        return 0;
    };
    o.readdir = [](const char* path, void* out, fuse_fill_dir_t add, off_t, fuse_file_info*, fuse_readdir_flags) {
        for (const auto& [name, file] : fs().folders.at(path).back()) add(out, name.c_str(), nullptr, 0, {});
        return 0;
    };
    o.open = [](const char* path, fuse_file_info* opened) {
        opened->fh = *fs().find(path);
        return 0;
    };
}

void addFolderChanges(fuse_operations& o) {
    o.mkdir = [](const char* path, mode_t) {
        fs().folders[path].resize(1);
        return 0;
    };
    o.mknod = [](const char* path, mode_t, dev_t) {
        fs().changeFolderOf(path)[Path(path).filename()] = fs().files.size();
        fs().files.emplace_back();
        return 0;
    };
    o.unlink = [](const char* path) { return fs().changeFolderOf(path).erase(Path(path).filename()) == 1 ? 0 : -ENOENT; };
    o.rename = [](const char* from, const char* to, unsigned) {
        if (Path(from).parent_path() != Path(to).parent_path()) return -EXDEV;
        Names& names = fs().changeFolderOf(from);
        names[Path(to).filename()] = names.extract(Path(from).filename()).mapped();
        return 0;
    };
    o.fsyncdir = [](const char* path, int, fuse_file_info*) {
        auto& states = fs().folders.at(path);
        if (fs().syncs(path)) states.erase(states.begin(), states.end() - 1);
        return 0;
    };
}

void addFileOperations(fuse_operations& o) {
    o.read = [](const char*, char* into, std::size_t size, off_t from, fuse_file_info* opened) {
        const Content& content = fs().files[opened->fh].now;
        const u64 end = std::min(content.size, from + size);
        u64 at = from;
        while (at < end) at += content.sector(at / kSector).copy(into + (at - from), end - at, at % kSector);
        return static_cast<int>(at - from);
    };
    o.write = [](const char*, const char* bytes, std::size_t size, off_t at, fuse_file_info* opened) {
        fs().files[opened->fh].write(at, {bytes, size});
        return static_cast<int>(size);
    };
    o.chmod = [](const char*, mode_t, fuse_file_info*) { return 0; };
    o.truncate = [](const char* path, off_t size, fuse_file_info*) {
        File& file = fs().files[*fs().find(path)];
        file.now.size = size;
        file.punch(size, ~u64{0});
        return 0;
    };
    o.fallocate = [](const char*, int mode, off_t at, off_t length, fuse_file_info* opened) {
        File& file = fs().files[opened->fh];
        if (mode & FALLOC_FL_PUNCH_HOLE) file.punch(at, at + length);
        for (u64 n = at / kSector; mode == 0 && n < (at + length) / kSector; n++) file.now.sectors.try_emplace(n);
        return 0;
    };
    o.fsync = [](const char* path, int, fuse_file_info* opened) {
        if (!fs().syncs(path)) return 0;
        File& file = fs().files[opened->fh];
        file.synced = file.now;
        file.changes.clear();
        return 0;
    };
}

void save(const Content& content, const std::string& path) {
    std::ofstream out(path, std::ios::binary);
    u64 next = 0;
    for (const auto& [n, bytes] : content.sectors) {
        if (!bytes) continue;
        if (n != next) out.seekp(static_cast<std::streamoff>(n * kSector));
        out << *bytes;
        next = n + 1;
    }
    out.close();
    CHECK(out.good());
    std::filesystem::resize_file(path, content.size);
}

} // namespace

VolatileFs::VolatileFs(const std::string& mount_point) : state_(std::make_unique<State>()) {
    fuse_operations operations{};
    operations.init = [](fuse_conn_info* connection, fuse_config* config) -> void* {
        connection->want &= ~FUSE_CAP_ATOMIC_O_TRUNC; // O_TRUNC then arrives as a truncate
        config->attr_timeout = 0;
        return &fs();
    };
    addLookups(operations);
    addFolderChanges(operations);
    addFileOperations(operations);
    fuse_args arguments{};
    fuse_opt_add_arg(&arguments, "volatile");
    state_->session = fuse_new(&arguments, &operations, sizeof operations, state_.get());
    fuse_opt_free_args(&arguments);
    CHECK(state_->session != nullptr);
    state_->mounted = fuse_mount(state_->session, mount_point.c_str()) == 0;
}

VolatileFs::~VolatileFs() {
    if (state_->mounted) fuse_unmount(state_->session);
    fuse_destroy(state_->session);
}

bool VolatileFs::mounted() const { return state_->mounted; }

void VolatileFs::ignoreSyncsOf(std::string text) { state_->ignored = std::move(text); }

bool VolatileFs::serve(const std::function<bool()>& user, std::function<void()> before_sync) {
    state_->before_sync = std::move(before_sync);
    fuse_session* const session = fuse_get_session(state_->session);
    pollfd device{fuse_session_fd(session), POLLIN, 0};
    const pid_t child = ::fork();
    CHECK(child >= 0);
    if (child == 0) {
        ::close(device.fd); // so its requests fail if the parent dies
        ::alarm(kLimitSeconds);
        ::_exit(user() ? 0 : 1);
    }
    int status = 0;
    fuse_buf request{};
    while (::waitpid(child, &status, WNOHANG) == 0)
        while (::poll(&device, 1, 10) > 0 && fuse_session_receive_buf(session, &request) > 0)
            fuse_session_process_buf(session, &request);
    std::free(request.mem);
    return status == 0;
}

void VolatileFs::writeCrashImage(const std::string& folder, Random& random) const {
    for (const auto& [path, states] : state_->folders) {
        const Path to = folder + path.string();
        std::filesystem::create_directories(to);
        for (const auto& [name, file] : states[random.below(states.size())])
            save(state_->files[file].afterCrash(random), to / name);
    }
}

} // namespace skua::test
