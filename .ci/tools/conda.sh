# Installs packages of conda-forge into .build/conda, for .ci/setup.sh.
# shellcheck shell=bash

conda=$PWD/.build/conda

# conda_create NAME MICROMAMBA_ARGUMENT...: installs packages into .build/conda/NAME.
conda_create() {
    local folder=$conda/$1
    [ "$(cat "$folder/stamp" 2>/dev/null)" != "$folder ${*:2}" ] || return 0
    have micromamba || {
        say "missing: micromamba, which installs $2. Get it from https://mamba.readthedocs.io"
        return 1
    }
    say "installing $2 from conda-forge into ${folder#"$PWD"/}"
    rm -rf "$folder"
    micromamba create --yes --root-prefix "$conda/cache" --prefix "$folder" --override-channels --channel conda-forge "${@:2}" \
        &>.build/conda.log || { cat .build/conda.log >&2 && return 1; }
    echo "$folder ${*:2}" >"$folder/stamp"
}
