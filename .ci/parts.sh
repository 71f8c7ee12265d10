# Chooses the parts of .ci/release to run, and records their results for the commit.

# code_id: prints the commit, or nothing if the checkout differs from it.
code_id() {
  [ -n "$(git status --porcelain 2>&1)" ] || git rev-parse HEAD
}

commit=$(code_id)
records=${XDG_STATE_HOME:-$HOME/.local/state}/skep-release/$commit
[ -n "$commit" ] || records=$scratch/records

has_passed() {
  grep -qs '^passed' "$records/$1"
}

# show_results PART…: prints a table. Fails unless all have passed.
show_results() {
  local part status=0
  printf '\nresults for %s\n' "${commit:-uncommitted changes, which are not kept}"
  for part; do
    printf '  %-11s %s\n' "$part" "$(cat "$records/$part" 2>/dev/null || echo "not run")"
    has_passed "$part" || status=1
  done
  return $status
}

usage() {
  echo "usage: npm run test:release|test:soak [-- [--status | --list] [PART...]]"
  echo "Without parts, runs those that have not passed on this commit."
  echo "test:release: ${RELEASE_PARTS[*]}"
  echo "test:soak: ${SOAK_PARTS[*]}"
}

# read_arguments ARGUMENT…: sets `wanted`, and `due` to those of them that have to run. Exits if none has.
read_arguments() {
  local word only_status=false
  wanted=("${RELEASE_PARTS[@]}") due=()
  for word; do
    case $word in
      --soak) wanted=("${SOAK_PARTS[@]}") ;;
      --status) only_status=true ;;
      --list) printf '%s\n' "${wanted[@]}" && exit ;;
      --help) usage && exit ;;
      *)
        [[ " ${RELEASE_PARTS[*]} ${SOAK_PARTS[*]} " == *" $word "* ]] || { echo "there is no part '$word'" >&2 && usage && exit 2; }
        due+=("$word")
        ;;
    esac
  done
  if [ ${#due[@]} -gt 0 ]; then
    wanted=("${due[@]}")
  else
    for word in "${wanted[@]}"; do has_passed "$word" || due+=("$word"); done
  fi
  if $only_status || [ ${#due[@]} -eq 0 ]; then
    show_results "${wanted[@]}"
    exit
  fi
}

# run_part PART: runs it with its own counts and temporary directory, unless it has been started already.
run_part() {
  local part=$1 scratch=$scratch/part-$1 from=$SECONDS passed=0 failed=0 result=passed lines_shown=+1
  mkdir "$scratch" 2>/dev/null || return 0
  echo "$part: started"
  {
    "part_$part"
    [ "$(code_id)" = "$commit" ] || step "$part: the checkout has not changed" false
  } >"$records/$part.log" || failed=$((failed > 0 ? failed : 1))
  [ "$failed" -eq 0 ] || { result=FAILED && cat "$records/$part.log"; }
  echo "$passed $failed" >"$scratch/counts"
  echo "$result in $((SECONDS - from)) s" >"$records/$part"
  echo "$part: $(cat "$records/$part")"
}

run_each() {
  local part
  for part; do run_part "$part"; done
}

# Runs PAIRED_PARTS two at a time, from both ends of that list, and then the others alone.
run_parts() {
  local part forward=() backward=()
  mkdir -p "$records" || exit
  for part in "${due[@]}"; do echo unfinished >"$records/$part"; done
  for part in "${PAIRED_PARTS[@]}"; do
    [[ " ${due[*]} " != *" $part "* ]] || forward+=("$part") backward=("$part" "${backward[@]}")
  done
  # A pipeline, because Ctrl-C would not stop a job in the background.
  { run_each "${forward[@]}" >&3 | run_each "${backward[@]}"; } 3>&1
  run_each "${due[@]}"
  for part in "${due[@]}"; do add_up "$part"; done
  [ -z "$commit" ] || echo "the logs are in $records"
  show_results "${wanted[@]}"
}
