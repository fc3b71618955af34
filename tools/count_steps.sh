#!/bin/sh
# count_steps.sh JOBS ARGUMENT...: prints how many steps `make ARGUMENT...` has (tools/compile.mk). If they take long, it says
# so on stderr.
jobs=$1
shift
MAKEFLAGS= MAKELEVEL= make -n COUNT_STEPS=1 "$@" 2> /dev/null | awk -v jobs="$jobs" -v cores="$(nproc)" '
    $2 == "skua-step" { steps++; seconds += $3 }
    END {
        if (jobs !~ /^[1-9][0-9]*$/ || jobs + 0 > cores + 0) jobs = cores
        minutes = int(seconds / jobs / 60 + 0.5)
        if (minutes > 1)
            printf "This build has %d steps. %d at a time, they take about %d minutes, or less if ccache has them.\n", steps, jobs, minutes > "/dev/stderr"
        print steps + 0
    }'
