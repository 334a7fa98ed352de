"""Packs admitd and admitctl for pip and npm. Both put the programs themselves on PATH, with no wrapper."""

import json
import shutil
import subprocess
import sys
from pathlib import Path
from tempfile import TemporaryDirectory

from version import VERSION

PROGRAMS = ("admitd", "admitctl")
SUMMARY = "The admit server and its command-line client"
# The programs are static, so they run with any libc. Go needs macOS 12.
# pip needs the manylinux2014 alias for --platform, which matches tags literally.
WHEEL_PLATFORMS = {
    "linux_amd64": ["manylinux_2_17_x86_64", "manylinux2014_x86_64", "musllinux_1_1_x86_64"],
    "linux_arm64": ["manylinux_2_17_aarch64", "manylinux2014_aarch64", "musllinux_1_1_aarch64"],
    "darwin_amd64": ["macosx_12_0_x86_64"],
    "darwin_arm64": ["macosx_12_0_arm64"],
}


def pack_wheel(programs: Path, target: str, out: Path) -> None:
    with TemporaryDirectory() as tree:
        shutil.copytree(programs, Path(tree, f"admit_server-{VERSION}.data/scripts"))
        (info := Path(tree, f"admit_server-{VERSION}.dist-info")).mkdir()
        metadata = f"Metadata-Version: 2.1\nName: admit-server\nVersion: {VERSION}\nSummary: {SUMMARY}\n"
        tags = "".join(f"Tag: py3-none-{platform}\n" for platform in WHEEL_PLATFORMS[target])
        (info / "METADATA").write_text(metadata)
        (info / "WHEEL").write_text(f"Wheel-Version: 1.0\nGenerator: admit\nRoot-Is-Purelib: false\n{tags}")
        subprocess.run([sys.executable, "-m", "wheel", "pack", "--dest-dir", out, tree], check=True)


def pack_npm(programs: Path, target: str, out: Path) -> None:
    system, cpu = target.replace("amd64", "x64").split("_")
    manifest = {
        "name": f"@admitd/server-{system}-{cpu}",
        "version": VERSION,
        "description": SUMMARY,
        "os": [system],
        "cpu": [cpu],
        "bin": {name: f"bin/{name}" for name in PROGRAMS},
        "preferUnplugged": True,  # Yarn cannot run a program from its zip cache
    }
    with TemporaryDirectory() as tree:
        shutil.copytree(programs, Path(tree, "bin"))
        Path(tree, "package.json").write_text(json.dumps(manifest, indent=2) + "\n")
        subprocess.run(["npm", "pack", "--loglevel=error", "--pack-destination", out], cwd=tree, check=True)
