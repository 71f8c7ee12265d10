# What .ci/run and .ci/release share. They source it at the top of the checkout.
export SKEP_CI=1 DEBIAN_FRONTEND=noninteractive PATH=$PWD/node_modules/.bin:$PATH
passed=0
failed=0
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT

# Longest time for a step, unless it sets its own. A step that hangs fails, and the others still run.
limit=15m

# packages NAME…: installs the Debian packages that are missing, for one caller at a time.
packages() {
  local name missing=()
  for name; do
    [ "$(dpkg-query --show --showformat '${db:Status-Status}' "$name" 2>/dev/null)" = installed ] || missing+=("$name")
  done
  [ ${#missing[@]} -eq 0 ] ||
    flock --close /var/lib/apt sh -c 'apt-get update -qq && apt-get install -y -qq --no-install-recommends "$@"' sh "${missing[@]}"
}

# The lab's machines and servers; overlays, also without root; the programs of test images; the dashboard; monitoring.
install_tools() {
  packages debootstrap systemd-container dnsmasq-base docker-registry apache2-utils openssl \
    iproute2 nftables iptables ufw conntrack passt curl wireguard-tools wireguard-go tcpdump \
    busybox-static nginx-light redis-server python3-minimal xfsprogs \
    chromium prometheus pebble restic rsync tcsh fish "$@"
}

# suite ARGUMENT…: runs tests that `npm test` leaves out. Without --posix-exit-codes, mocha exits with 0 after SIGINT.
suite() {
  mocha --posix-exit-codes --forbid-only --fail-zero "$@"
}

# as_user COMMAND: runs it as nobody, in a copy of the checkout that only nobody may enter and whose path has a blank.
# It has a network of its own, because the demo uses port 8080.
as_user() {
  local home
  home=$(mktemp -d --suffix ' home') || return
  trap "rm -rf '$home'" EXIT
  cp -a . "$home/skep" && chown -R nobody "$home" && cd "$home/skep" || return
  unshare --net sh -c 'ip link set lo up && exec "$@"' sh \
    setpriv --reuid nobody --regid nogroup --clear-groups env --unset SKEP_CI --unset NODE_EXTRA_CA_CERTS HOME="$home" sh -c "$1"
}
export -f packages install_tools suite as_user

# sum FILE EXPRESSION: adds the numbers that a sed expression picks out of a file.
sum() {
  sed -nE "$2" "$1" | awk '{ total += $1 } END { print total + 0 }'
}

# step NAME COMMAND…: runs it, and notes its time and the tests that it counts. A step without tests counts as one.
# It prints the end of the output, or `lines_shown` in the notation of `tail -n`.
step() {
  local name=$1 from=$SECONDS log=$scratch/log status good bad result=ok
  shift
  printf '\n== %s\n' "$name"
  timeout --foreground "$limit" bash -c '"$@"' step "$@" >"$log" 2>&1 </dev/null
  status=$?
  good=$(sum "$log" 's/^ *([0-9]+) passing.*/\1/p; s/^([0-9]+) passed, [0-9]+ failed$/\1/p')
  bad=$(sum "$log" 's/^ *([0-9]+) failing$/\1/p; s/^[0-9]+ passed, ([0-9]+) failed$/\1/p')
  if [ $status -eq 0 ]; then
    passed=$((passed + (good > 0 ? good : 1)))
    tail -n "${lines_shown:-4}" "$log" | sed 's/^/  /'
  else
    passed=$((passed + good))
    failed=$((failed + (bad > 0 ? bad : 1)))
    result="FAILED ($([ $status -eq 124 ] && echo "no end after $limit" || echo "exit code $status"))"
    tail -n "${lines_shown:-1000}" "$log" | sed 's/^/  /'
    { echo "failed: $name" && { grep -E -m 2 -A 8 '^ *[0-9]+ failing|^FAILED' "$log" || tail -n 8 "$log"; }; } |
      cut -c 1-200 >>"$scratch/failures"
  fi
  printf '%5d s  %s: %s\n' $((SECONDS - from)) "$name" "$result" | tee -a "$scratch/times"
  return $status
}

# add_up NAME: for a part or lane, adds its counts, times and failures to those of the run. One without counts has failed.
add_up() {
  local dir=$scratch/part-$1 good bad file
  read -r good bad <"$dir/counts" || good=0 bad=1
  passed=$((passed + good)) failed=$((failed + bad))
  for file in times failures; do [ ! -f "$dir/$file" ] || cat "$dir/$file" >>"$scratch/$file"; done
}

# lane FUNCTION: runs its steps with their own counts and temporary directory.
lane() {
  local scratch=$scratch/part-$1 passed=0 failed=0
  mkdir "$scratch" || return
  "$1"
  echo "$passed $failed" >"$scratch/counts"
}

# beside FIRST SECOND: runs the steps of two functions at the same time. Those of the second get only the CPU time that
# the first leaves, so they have longer to finish. Their output is printed in one piece.
beside() {
  # A pipeline, because Ctrl-C would not stop a job in the background.
  {
    lane "$1" >&3 | {
      renice -n 19 -p $BASHPID >/dev/null
      limit=1h lane "$2" >"$scratch/output"
      cat "$scratch/output"
    }
  } 3>&1
  add_up "$1"
  add_up "$2"
}

# finish: prints the failures, the time of each step and the totals, and exits.
finish() {
  echo
  [ ! -f "$scratch/failures" ] || cat "$scratch/failures"
  cat "$scratch/times"
  printf '%5d s  in all\n' $SECONDS
  echo "$passed passed, $failed failed"
  exit $((failed > 0))
}
