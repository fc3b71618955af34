"""A line for everything in a directory: path, mode, owner, links, size, mtime, xattrs, sum or target. Two of them compare as text.
A stored cluster keeps the manifest that its own release printed; docs/internals/formats.md says how to store another."""
import hashlib, os, stat


def line_of(path, name):
    s = os.lstat(path)
    kind = stat.S_IFMT(s.st_mode)
    xattrs, content = {}, "-"
    if stat.S_ISLNK(kind):
        content = os.readlink(path)
    else:
        xattrs = {a: os.getxattr(path, a, follow_symlinks=False).hex() for a in sorted(os.listxattr(path, follow_symlinks=False))}
    if stat.S_ISREG(kind):
        with open(path, "rb") as f:
            content = hashlib.sha256(f.read()).hexdigest()
    size = "-" if stat.S_ISDIR(kind) else s.st_size
    mtime = s.st_mtime_ns if stat.S_ISREG(kind) else "-"
    return f"{name.encode('unicode_escape').decode()} {oct(s.st_mode)} {s.st_uid} {s.st_gid} {s.st_nlink} {size} {mtime} {xattrs} {content}"


def manifest(top):
    return [line_of(os.path.join(folder, name), os.path.relpath(os.path.join(folder, name), top))
            for folder, folders, files in sorted(os.walk(top)) for name in sorted(folders + files)]
