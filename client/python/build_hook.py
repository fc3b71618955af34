"""Builds libskua and puts it into the wheel. With SKUA_BUILD, it takes the library from that folder instead."""
import os
import platform
import subprocess
import tempfile
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface  # type: ignore[import]


class WithLibrary(BuildHookInterface):  # type: ignore[misc]
    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        build = os.environ.get("SKUA_BUILD")
        if not build:
            build = "build/release"
            subprocess.run(["make", "libskua"], cwd=self.root, check=True)
        self.staged = tempfile.TemporaryDirectory(prefix="skuafs-")
        subprocess.run(["tools/package/libraries.sh", build, f"{self.staged.name}/lib"], cwd=self.root, check=True)
        subprocess.run(["strip", "--strip-unneeded", f"{self.staged.name}/lib/libskua.so.1"], check=True)
        build_data["force_include"][f"{self.staged.name}/lib"] = "skuafs/lib"
        build_data["pure_python"] = False
        build_data["tag"] = f"py3-none-manylinux_2_34_{platform.machine()}"

    def finalize(self, version: str, build_data: dict[str, Any], artifact_path: str) -> None:
        self.staged.cleanup()
