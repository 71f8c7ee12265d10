#!/usr/bin/env bash
# Writes the state directories and backups of a release, with a build of that release. Run it once for each release and
# commit the result: a state written by the current build would prove nothing about the format of the release.
#
#     git clone . ../release && git -C ../release checkout COMMIT && (cd ../release && npm ci)
#     sudo test/golden/make.sh ../release 0.7.0 && npx oxfmt test/golden
#
# Runs a manager and two workers of that build in a network namespace, creates one object of every kind, and stops the nodes
# while they are working: first with SIGTERM, and after a restart with SIGKILL, so that the journal has entries that the
# database does not have yet. The file `*.json` next to each state is its content as the release itself reads it
# (read-state.ts, run in the release's checkout). The folder `files` has what is not in these states: a client's files, those
# of the Docker runtime (write-files.ts), the records that need containers (write-records.ts), a Compose project and
# off-site repositories.
# Needs root, jq, curl, tar, iproute2, nftables, conntrack, WireGuard, rsync and restic, but no network.
# The keys and tokens were never used elsewhere.
set -euo pipefail
[ -n "${SKEP_OWN_NETWORK:-}" ] || SKEP_OWN_NETWORK=1 exec unshare --net --mount --uts "$0" "$@"
build=$(cd "${1:?a built checkout of the release}" && pwd)
cd "$(dirname "$0")"
out=$PWD/${2:?the version of the release}
[ ! -e "$out" ] || { echo "$out exists, and the state of a release is never made again" >&2; exit 1; }
mount -t tmpfs golden /dev/shm
hostname golden
# A node whose data path has a loopback address has no overlays.
address=192.0.2.1
printf '%s\n' 'link set lo up' 'link add lan type bridge' "addr add $address/24 dev lan" 'link set lan up' | ip -batch -
dir=$(mktemp -d /tmp/skep-golden.XXXXXX)
mount -t tmpfs -o mode=700 golden "$dir"
export XDG_CONFIG_HOME=$dir/client XDG_CACHE_HOME=$dir/cache DOCKER_CONFIG=$dir/docker
declare -A pids
cleanup() {
  local name
  for name in "${!pids[@]}"; do kill -9 "${pids[$name]}" 2>/dev/null || true; done
  # Tasks outlive their swarmd; a number counts only while its process has the start time that was recorded.
  cat "$dir"/*/runtime/processes/records/*.json 2>/dev/null | jq -r '"\(.pid) \(.startTime)"' | while read -r pid started; do
    [ "$(sed 's/.*) //' "/proc/$pid/stat" 2>/dev/null | cut -d' ' -f20)" = "$started" ] && kill -9 -- "-$pid" || true
  done || true
  umount --lazy "$dir" && rmdir "$dir"
}
trap cleanup EXIT

swarm() { node "$build/dist/cli/main.js" -H "unix://$dir/$1/swarm.sock" "${@:2}"; }
api() { curl -sS --fail-with-body --unix-socket "$dir/$1/swarm.sock" "http://swarm$2" "${@:3}"; }
# until_true COMMAND…: waits until the command succeeds, for at most a minute and a half.
until_true() {
  for _ in $(seq 450); do "$@" && return 0; sleep 0.2; done
  echo "never came to be: $*" >&2
  return 1
}
answers() { api "$1" /_ping >"$dir/ping" 2>&1; }
start() { # NODE FLAG…
  # Only one node of a network namespace can use the kernel's data plane.
  local plane=proxy
  [ "$1" != manager ] || plane=kernel
  mkdir -p -m 700 "$dir/$1"
  setsid node "$build/dist/node/main.js" --state-dir "$dir/$1" -H "unix://$dir/$1/swarm.sock" --hostname "$1" \
    --runtime process --data-plane $plane "${@:2}" >>"$dir/$1/swarmd.log" 2>&1 </dev/null &
  pids[$1]=$!
  until_true answers "$1"
}
join_cluster() { # NODE MANAGER ROLE
  local addr
  addr=$(api "$2" /info | jq -r '.Swarm.RemoteManagers[0].Addr')
  swarm "$1" join --token "$(swarm "$2" join-token -q "$3")" --listen-addr 127.0.0.1:0 --advertise-addr 127.0.0.1 "$addr"
}
tasks_are() { # SERVICE STATE COUNT [MANAGER]
  [ "$(api "${4:-manager}" "/tasks?filters=%7B%22service%22%3A%5B%22$1%22%5D%7D" | jq "[.[]|select(.Status.State==\"$2\")]|length")" = "$3" ]
}
snapshot_exists() { compgen -G "$dir/manager/raft/snapshots/*.snapshot" >/dev/null; }
backup_exists() { [ -n "$(swarm manager backup ls -q)" ]; }
state_backup_exists() { compgen -G "$dir/$1/state-backups/*$2.backup" >/dev/null; } # NODE END_OF_NAME
release_is_done() { swarm project stack ls | grep -q '(done)'; }
node_is() { [ "$(api manager /nodes | jq -r ".[]|select(.Description.Hostname==\"$1\").Status.State")" = "$2" ]; }

start manager
start worker
start spare
swarm manager init --listen-addr 127.0.0.1:0 --advertise-addr 127.0.0.1 --data-path-addr $address --task-history-limit 3
join_cluster worker manager worker
join_cluster spare manager worker
swarm manager node update --label-add zone=a worker
swarm manager node update --availability drain --label-add zone=b spare

swarm manager join-token create -q --name rack --label zone=c --uses 20 --from 192.0.2.0/24 >/dev/null

printf 'hunter2' | swarm manager secret create --label of=web password -
printf 'listen 80\n' | swarm manager config create --label of=web site.conf -
swarm manager network create --attachable --subnet 10.20.0.0/24 --label of=site backend
swarm manager network create --ipv6 --subnet 10.21.0.0/24 inner
api manager /volumes/create -H 'Content-Type: application/json' -d '{"Name": "data", "Driver": "disks",
  "Labels": {"of": "site"}, "ClusterVolumeSpec": {"Group": "fast", "AccessMode": {"Scope": "single", "Sharing": "none",
  "MountVolume": {}}, "CapacityRange": {"RequiredBytes": 1048576}, "Availability": "active"}}' >/dev/null
# The rest runs in the release's checkout, with its code.
scripts=$build/test/golden
mkdir -p "$scripts"
cp read-state.ts write-files.ts write-records.ts written-secret.ts "$scripts/"
cat >"$scripts/extend.ts" <<'TS'
import { readFile } from "node:fs/promises";
import { KeyStore } from "../../ca/key-store.ts";
import { systemClock } from "../../lib/clock.ts";
import { make } from "../../proto/codec.ts";
import { ControlService } from "../../proto/generated.ts";
import { NodeTls } from "../../proto/node-tls.ts";
import { RpcConnection } from "../../proto/rpc-client.ts";
const dir = process.argv[2]!;
const { advertise } = JSON.parse(await readFile(`${dir}/node.json`, "utf8"));
const tls = new NodeTls((await new KeyStore({ stateDirectory: dir }, { clock: systemClock }).load())!);
const addr = `${advertise.host}:${advertise.port}`;
const connection = new RpcConnection({ addr, credentials: tls.client, now: () => systemClock.now() });
const control = connection.api(ControlService);
const call = { signal: new AbortController().signal, caller: { nodeId: "", clusterId: "", role: "manager", addr: "" } } as const;
const named = (name: string) => make("Annotations", { name, labels: { of: "records" } });
await control.createExtension({ annotations: named("dns"), description: "names" }, call);
await control.createResource({ annotations: named("www"), kind: "dns", payload: Buffer.from("192.0.2.1") }, call);
// The API would ask the provider first.
const provider = { issuer: "https://id.invalid", clientId: "skep", origin: "https://swarm.invalid", caCert: "", groupsClaim: "groups" };
await control.setIdentityProvider({ spec: provider, clientSecret: "sesame" }, call);
connection.close();
TS
(cd "$build" && node test/golden/extend.ts "$dir/manager")

create() { swarm manager service create -q -d --runtime process "$@"; }
create --name web --replicas 2 --label tier=front --env GREETING=hello --secret password --config site.conf \
  --constraint node.labels.zone==a --reserve-memory 16m --update-parallelism 2 --update-order start-first \
  --stop-grace-period 3s -- sh -c 'echo serving; exec sleep 3600'
create --name probe --mode global -- sleep 3600
create --name import --mode replicated-job --replicas 2 --max-concurrent 1 --restart-condition none -- true
create --name sweep --mode global-job --restart-condition none -- true
create --name nightly --mode replicated-job --schedule '0 3 * * *' --schedule-time-zone Europe/Berlin -- true
create --name cache --network inner --publish 6379:6379 --session-affinity client-address --constraint node.role==manager \
  --autoscale min=1,max=3,cpu=70% --reserve-cpu 0.1 --update-steps '50%, pause 5m, wait' --update-gate-command true -- sleep 3600
# No node runs containers, so its task stays pending.
swarm manager service create -q -d --name site --replicas 1 --network backend --publish 8080:80 --depends-on web \
  --mount type=cluster,source=group:fast,target=/data --no-resolve-image nginx:1.27
swarm manager service create -q -d --name app --sidecar name=proxy,image=nginx:1.27 --pre-start 'app migrate' --post-start 'app warm' \
  --pre-stop 'app flush' --secret password --secret-env PASSWORD=password --ready http:80/ready --live tcp:80 --no-resolve-image app:1
swarm manager team create --cpus 2 --memory 1GiB --tasks 10 --ports 2 --priority 100 pay
swarm manager team share network backend
swarm manager access grant ada --team pay
swarm manager access grant --group developers --role viewer
mkdir -p "$dir/files"
swarm manager token create ci --team pay --ttl 365d >"$dir/files/token"
swarm manager --team pay service create -q -d --name till --replicas 1 --reserve-cpu 0.5 --reserve-memory 64m --priority 10 --preemptible \
  --no-resolve-image till:1
create --name api --constraint node.role==manager --ready tcp:7070 --ready-interval 1s --live tcp:7070 -- \
  "$(command -v node)" -e 'require("net").createServer().listen(7070)'
until_true tasks_are api running 1
until_true tasks_are web running 2
until_true tasks_are cache running 1
until_true tasks_are probe running 2
until_true tasks_are import complete 2
until_true tasks_are sweep complete 2
# Local volumes: one of a replica that runs, from a stack whose file is kept, and one of a service that is scaled to 0.
mkdir "$dir/mnt"
cat >"$dir/compose.yaml" <<YAML
services:
  db:
    image: process
    command: sleep \${SECONDS_UP}
    networks: [host]
    configs: [tuning]
    volumes: ["rows:$dir/mnt"]
    deploy: { labels: { skep.runtime: process, skep.volume: sticky }, placement: { constraints: [node.labels.zone==a] } }
networks: { host: { external: true } }
volumes: { rows: {} }
configs: { tuning: { content: "buffers = 16" } }
YAML
SECONDS_UP=3600 swarm manager stack deploy -d -c "$dir/compose.yaml" shop
create --name archive --constraint node.role==manager --mount "source=archive,target=$dir/mnt" -- sleep 3600
mkdir "$dir/uploads"
create --name gallery --constraint node.labels.zone==a --mount "type=bind,source=$dir/uploads,target=$dir/mnt" -- sleep 3600
until_true tasks_are gallery running 1
until_true tasks_are shop_db running 1
until_true tasks_are archive running 1
for name in shop_db archive; do swarm manager service exec $name sh -c "echo row >$dir/mnt/rows" </dev/null; done
echo 'correct horse battery staple' >"$dir/passphrase"
swarm manager backup volume save -q archive "$dir/files/volume.tar"
swarm manager backup volume save -q --passphrase-file "$dir/passphrase" archive "$dir/files/volume.tar.sealed"
# The manager keeps the backup of the worker's volume. The schedule that stays is not due while a test runs the state.
swarm manager service update -q -d --label-add 'skep.backup.schedule=* * * * *' --label-add skep.backup.keep=3 shop_db
until_true backup_exists
swarm manager service update -q -d --label-add "skep.backup.schedule=0 3 1 $(date -d '6 months' +%-m) *" shop_db
# The worker does not meet this service's constraint, so the swarm's key encrypts its copy of the set.
swarm manager backup create -q archive
swarm manager service scale -d archive=0
until_true tasks_are archive running 0
# A rollout that does not end while a test runs the state.
swarm manager service update -q -d --update-parallelism 1 --update-delay 9h --env-add GREETING=hi web
until_true tasks_are web shutdown 1
until_true tasks_are web running 2
# The release takes a snapshot when its keys change, and otherwise after 50,000 entries.
swarm manager update --autolock=true
until_true snapshot_exists
until_true state_backup_exists manager ".key-*"
swarm manager update --autolock=false
until_true state_backup_exists manager Z
# Its unlock key is gone.
rm "$dir"/manager/state-backups/*.key-*.backup
kill -9 "${pids[spare]}"
until_true node_is spare down
until_true test -s "$dir/manager/worker/networks"

mkdir "$out"
cp "$dir/passphrase" "$out/"
swarm manager backup state save -q "$out/plain.backup"
swarm manager backup state save -q --passphrase-file "$out/passphrase" "$out/encrypted.backup"
chmod 644 "$out"/*.backup
for name in plain encrypted; do
  (cd "$build" && node test/golden/read-state.ts "$out/$name.backup") | jq . >"$out/$name.json"
done

# Incremental sets rely on hard links, exact times and extended attributes.
pack() { tar c -C "$1" --sort=name --numeric-owner --xattrs --pax-option=delete=atime,delete=ctime . | gzip -9n >"$2"; }
# save STATE NODE: saves the state directory of a stopped node, and its content as the release reads it. It reads a copy,
# because reading changes the files.
save() {
  # A bind mount shows the files as after a reboot, without the namespaces that are mounted on some.
  mount --mkdir --bind "$dir/$2" "$dir/disk"
  rm -rf "$dir/copy" && cp -a "$dir/disk" "$dir/copy"
  umount "$dir/disk"
  (cd "$dir/copy" && rm -rf swarm.sock swarmd.pid swarmd.log disk-reserve && find . \( -name LOG -o -name LOG.old -o -type s \) -delete)
  pack "$dir/copy" "$out/$1.tar.gz"
  (cd "$build" && node test/golden/read-state.ts "$dir/copy") | jq . >"$out/$1.json"
}
end() { # SIGNAL NODE…
  local name
  for name in "${@:2}"; do
    kill "-$1" "${pids[$name]}"
    while kill -0 "${pids[$name]}" 2>/dev/null; do sleep 0.05; done
  done
}

end TERM worker manager
save manager-stopped manager
# For read-state.ts. A real worker does not have this key.
jq -r '.manager.objects.cluster[0].backupKey' "$out/manager-stopped.json" >"$dir/worker/passphrase"
save worker-stopped worker
start manager
start worker
until_true node_is worker ready
# Written after the last snapshot, and few enough to be only in the journal.
swarm manager config create last - <<<"end"
end KILL manager worker
save manager-killed manager
save worker-killed worker

# It keeps the nightly backups of a swarm that it has left, and the unlock key encrypts that of its present swarm.
start locked
swarm locked init --listen-addr 127.0.0.1:0 --advertise-addr 127.0.0.1
until_true state_backup_exists locked Z
swarm locked leave --force
swarm locked init --autolock --listen-addr 127.0.0.1:0 --advertise-addr 127.0.0.1
swarm locked unlock-key -q >"$dir/locked/unlock-key"
until_true state_backup_exists locked ".key-*"
swarm locked config create only - <<<"one"
end KILL locked
save manager-locked locked

# Tests only read this state: a manager that ran it would open the access port, and call the receivers and the site.
start leaderless
start peer
swarm leaderless init --listen-addr 127.0.0.1:0 --advertise-addr 127.0.0.1
swarm leaderless access open
swarm leaderless team create pay
swarm leaderless access invite ada --team pay | node "$build/dist/cli/main.js" login --name office
swarm leaderless notify add --name chat "http://$address:8000/hook"
swarm leaderless notify add --heartbeat --name alive "http://$address:8000/alive"
swarm leaderless proxy enable -d --own-ca --skip-dns-check
swarm leaderless service create -q -d --name site --label skep.https=shop.invalid:8000 --no-resolve-image site:1
# The stack's record keeps the spec of the removed service, which had a site.
for front in old new; do
  echo "services: { $front: { image: $front:1, ports: ['8081:80'], deploy: { labels: { skep.https: 'blog.invalid:80' } } } }" >"$dir/blog.yaml"
  swarm leaderless stack deploy -d --prune --resolve-image never -c "$dir/blog.yaml" blog
done
swarm leaderless service create -q -d --name staff --label skep.https=staff.invalid:80 --label skep.https.allow=192.0.2.0/24 \
  --no-resolve-image staff:1
swarm leaderless service rm staff
# A global service with a directory on each node, and a project whose services keep the request that has stopped them.
swarm leaderless service create -q -d --runtime process --name spool --mode global --mount "type=bind,source=$dir/uploads,target=$dir/mnt" -- sleep 3600
until_true tasks_are spool running 1 leaderless
mkdir "$dir/notes"
echo 'services: { app: { image: process, command: sleep 3600, network_mode: host, deploy: { labels: { skep.runtime: process } } } }' >"$dir/notes/compose.yaml"
(cd "$dir/notes" && swarm leaderless up -d --yes --resolve-image never && swarm leaderless compose stop -t 7)
swarm leaderless update --name office --metrics-allow 192.0.2.0/24 --volume-policy start-empty --backup-schedule off --overlay-encryption off
join_cluster peer leaderless manager
end KILL peer
until_true grep -qs '"queue":\[{' "$dir/leaderless/notifications.json"
end KILL leaderless
save manager-leaderless leaderless

# A project of `swarm up`, with two releases, two sets of two volumes, and off-site copies. Tests run its service, so it
# mounts at directories that every machine has.
start project
swarm project init --listen-addr 127.0.0.1:0 --advertise-addr 127.0.0.1
mkdir "$dir/files/wiki"
echo Welcome >"$dir/files/wiki/motd.txt"
cat >"$dir/files/wiki/compose.yaml" <<YAML
services:
  db:
    image: process
    command: sleep 3600
    network_mode: host
    environment: { EDITION: "\${EDITION}" }
    volumes: ["data:/mnt", "wal:/media"]
    deploy:
      labels:
        skep.runtime: process
        skep.backup.schedule: 0 3 1 $(date -d '6 months' +%-m) *
        skep.backup.stop: "true"
        skep.backup.keep-weekly: "2"
  web: { image: "nginx:1.27", volumes: ["./motd.txt:/www/motd.txt:ro"], deploy: { replicas: 0 } }
volumes: { data: {}, wal: {} }
YAML
for edition in first second; do
  echo "EDITION=$edition" >"$dir/files/wiki/.env"
  (cd "$dir/files/wiki" && swarm project up -d --yes --resolve-image never)
  until_true release_is_done
  # The second set shares the file `same` with the first.
  swarm project service exec wiki_db sh -c "echo $edition | tee -a /mnt/rows /media/rows; [ -e /mnt/same ] || echo same >/mnt/same" </dev/null
  swarm project backup create -q wiki_db
  until_true tasks_are wiki_db running 1 project
done
# An empty repository whose key is quick to derive, because each start of restic in a test does that.
copy_off_site() { # NODE
  rm -rf "$dir/repository"
  tar xzf offsite-2/tree.tar.gz -C "$dir" repository/config repository/keys
  mkdir "$dir"/repository/{data,index,locks,snapshots}
  swarm "$1" backup offsite set "$dir/repository" --password-file "$dir/files/repository-password"
}
echo sesame >"$dir/files/repository-password"
copy_off_site project
swarm project service exec wiki_db sh -c "echo unsaved | tee -a /mnt/rows /media/rows" </dev/null
end TERM project
save manager-project project
pack "$dir/repository" "$dir/files/repository.tar.gz"

# A swarm that encrypts its sets, with one set here and off-site, and a restore that can be undone.
start sealed --backup-dir "$dir/sealed/backups" --backup-passphrase-file "$dir/passphrase"
swarm sealed init --listen-addr 127.0.0.1:0 --advertise-addr 127.0.0.1
swarm sealed update --backup-schedule "0 3 1 $(date -d '6 months' +%-m) *" --backup-keep-monthly 3
swarm sealed service create -q --runtime process --name vault --mount source=vault,target=/mnt -- sleep 3600
swarm sealed service exec vault sh -c 'echo confidential >/mnt/rows' </dev/null
swarm sealed backup create -q vault
until_true tasks_are vault running 1 sealed
swarm sealed service exec vault sh -c 'echo replaced >>/mnt/rows' </dev/null
swarm sealed backup restore -q --yes vault
until_true tasks_are vault running 1 sealed
copy_off_site sealed
swarm sealed service exec vault sh -c 'echo unsaved >>/mnt/rows' </dev/null
end TERM sealed
cp "$dir/passphrase" "$dir/sealed/"
save manager-sealed sealed
pack "$dir/repository" "$dir/files/sealed-repository.tar.gz"

cp "$build/contract/routes/openapi.json" "$out/"
cp -r "$XDG_CONFIG_HOME/skep" "$dir/files/config"
(cd "$build" && node test/golden/write-files.ts "$dir/files")
(cd "$build" && node test/golden/write-records.ts "$dir/files")
cp -r "$dir/files" "$out/files"
chmod -R a+rX "$out/files"
ls -l "$out"
