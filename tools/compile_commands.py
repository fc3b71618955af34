#!/usr/bin/env python3
"""Prints compile_commands.json for every source."""
import glob, json, os, sys

command = sys.argv[1]
files = [f for top in glob.glob("*/") if top != "build/" for f in glob.glob(f"{top}**/*.cc", recursive=True)]
json.dump([{"directory": os.getcwd(), "file": f, "command": f"{command} -c {f}"} for f in sorted(files)], sys.stdout, indent=1)
