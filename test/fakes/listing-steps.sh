# Stands in for .ci/steps.sh and .ci/parts.sh. It runs nothing, and prints the files that mocha would run.
# Bash expands mocha's patterns, and keeps one that matches nothing.
shopt -s globstar extglob
scratch=$PWD/scratch/part && mkdir -p "$scratch"
expand() { local one; for one; do eval "printf '%s\n' ${one/#\*\*/test/**}"; done | sort -u; }
suite() {
  local named=() ignored=(none)
  while [ $# -gt 0 ]; do
    case $1 in
      --ignore) shift && ignored+=("$1") ;;
      --ignore=*) ignored+=("${1#*=}") ;;
      *.test.ts) named+=("$1") ;;
    esac
    shift
  done
  comm -23 <(expand "${named[@]}") <(expand "${ignored[@]}")
}
step() {
  case $2 in
    suite) suite "${@:3}" ;;
    as_user) eval "suite ${3%%&&*}" ;;
    npm) [ "$3" != test ] || eval "suite $NPM_TEST" ;;
  esac
}
finish() { exit 0; }
beside() { "$1"; "$2"; }
read_arguments() {
  wanted=("${RELEASE_PARTS[@]}")
  [ "${1:-}" != --soak ] || wanted=("${SOAK_PARTS[@]}")
}
run_parts() { for part in "${wanted[@]}"; do "part_$part"; done; }
