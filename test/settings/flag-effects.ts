/**
 * The effects of flags: `"COMMAND | THE REST OF THE LINE": { "FLAG VALUE": EFFECT }`. An effect is a text that the
 * command's transcript (`stage.ts`) has with the flag and not without it; after `!`, the reverse.
 */
type Effects = Readonly<Record<string, string>>;

const ID = "0".repeat(23);

const list = (field: string, value: string, quiet?: string): Effects => ({
  [`--format <{{.${field}}}>`]: `out: <${value}>`,
  "--output yaml": "out: - ",
  ...(quiet && { "--quiet": `out: ${quiet}` }),
});
const answer = (field: string, yaml = `${field}:`): Effects => ({
  [`--format "<{{json .${field}}}>"`]: "out: <",
  "--output yaml": yaml,
});
const inspect = (field = "ID"): Effects => answer(field, "out: - ");
const FILTER = { "--filter label=a": "label:{a:true" };
const PRETTY = { "--pretty": "out: ID:" };
const TASKS = {
  ...FILTER,
  ...list("Name", "web.1", "t1"),
  "--no-resolve": `web${ID.slice(1)}.1`,
  "--no-trunc": `t1${ID} `,
};
const LOGS = {
  "--details": "| zone=a hello",
  "--follow": "follow:1",
  "--no-resolve": `@aa${ID}`,
  "--no-task-ids": "web.1@alpha",
  "--no-trunc": `t1${ID}@`,
  "--raw": "out: hello",
  "--since 1700000000": "since:1700000000",
  "--tail 7": "tail:7",
  "--timestamps": "out: 2026-11-20T09:00:00Z",
};
const COMMAND = {
  "--env A=1": "Env:[A=1]",
  "--interactive": "Stdin:true",
  "--tty": "Tty:true",
  "--user ann": "User:ann",
  "--workdir /w": "Dir:/w",
};
const CHOICE = {
  "--node beta": `t2${ID}/exec`,
  "--slot 2": `t2${ID}/exec`,
  "--task t2": `t2${ID}/exec`,
};
const NO_PROGRESS = { "--quiet": "!web.1" };
const NO_WAIT = { "--detach": "!GET /tasks", "--quiet": "!running" };
const PLACE = { "--node beta": "node:beta", "--runtime process": "runtime:process" };
const TLS = {
  "--tlscacert /ca": "ca:/ca",
  "--tlscert /cert": "cert:/cert",
  "--tlskey /key": "key:/key",
  "--token-file /token": "token:/token",
};
const CONTEXT = {
  ...TLS,
  "--description main": "description:main",
  "--team web": "team:web",
  "--host tcp://b.test:1": "host:tcp://b.test:1",
};
const ADDRESSES = {
  "--advertise-addr eth1": "AdvertiseAddr:eth1",
  "--data-path-addr eth2": "DataPathAddr:eth2",
  "--listen-addr eth3": "ListenAddr:eth3",
};
const DAEMON = {
  "--hostname h": "--hostname h",
  "--runtime process": "--runtime process",
  "--state-dir /s": "swarmd /s",
};
const AVAILABILITY = { "--availability drain": "Availability:drain" };
const SWARM = {
  "--autolock": "AutoLockManagers:true",
  "--cert-expiry 2h": "NodeCertExpiry:7200000000000",
  "--dispatcher-heartbeat 7s": "HeartbeatPeriod:7000000000",
  "--rebalance-interval 7m": "skep.rebalance.interval:7m",
  "--rebalance-max-moves 7": "skep.rebalance.max-moves:7",
  "--rebalance-warm-up 7m": "skep.rebalance.warm-up:7m",
  "--reboot-grace 7m": "skep.reboot-grace:7m",
  "--replace-stateful-after 7m": "skep.replace-after.stateful:7m",
  "--replace-stateless-after 7m": "skep.replace-after.stateless:7m",
  "--restart-grace 7m": "skep.restart-grace:7m",
  "--snapshot-interval 7": "SnapshotInterval:7",
  "--strategy binpack": "skep.strategy:binpack",
  "--task-history-limit 7": "TaskHistoryRetentionLimit:7",
  "--volume-policy wait": "skep.volume-policy:wait",
};
const LOGIN = { "--with-registry-auth": "X-Registry-Auth" };
/** Of `service create` and `service update`, where the comparison with docker's requests lacks them for either. */
const SERVICE = {
  ...LOGIN,
  "--anti-affinity a=b": "skep.anti-affinity:a=b",
  "--autoscale cpu=50%": "skep.autoscale:cpu=50%",
  "--external-policy local": "skep.network.external-policy:local",
  "--health-cmd true": "Test:[CMD-SHELL,true]",
  "--health-interval 7s": "Interval:7000000000",
  "--health-retries 7": "Retries:7",
  "--health-start-interval 7s": "StartInterval:7000000000",
  "--health-start-period 7s": "StartPeriod:7000000000",
  "--health-timeout 7s": "Timeout:7000000000",
  "--memory-swappiness 7": "MemorySwappiness:7",
  "--oom-score-adj 7": "OomScoreAdj:7",
  "--proxy-protocol v2": "skep.network.proxy-protocol:v2",
  "--replace-after 7m": "skep.replace-after:7m",
  "--restart-delay 7s": "Delay:7000000000",
  "--restart-window 7s": "Window:7000000000",
  "--rollback-delay 7s": "Order:stop-first,Delay:7000000000",
  "--rollback-failure-action continue": "RollbackConfig:{Parallelism:1,FailureAction:continue",
  "--rollback-max-failure-ratio 0.5": "MaxFailureRatio:0.5",
  "--rollback-monitor 7s": "Monitor:7000000000",
  "--rollback-parallelism 7": "RollbackConfig:{Parallelism:7",
  "--schedule-concurrency forbid": "skep.schedule.concurrency:forbid",
  "--schedule-starting-deadline 7m": "skep.schedule.starting-deadline:7m",
  "--schedule-time-zone UTC": "skep.schedule.time-zone:UTC",
  "--scheduler own": "skep.scheduler:own",
  "--session-affinity client-address": "skep.network.session-affinity:client-address",
  "--strategy binpack": "skep.strategy:binpack",
  "--ready tcp:80": "skep.ready:tcp:80",
  "--ready-interval 7s": "skep.ready.interval:7s",
  "--ready-timeout 7s": "skep.ready.timeout:7s",
  "--ready-retries 7": "skep.ready.retries:7",
  "--ready-start-period 7s": "skep.ready.start-period:7s",
  "--live tcp:80": "skep.live:tcp:80",
  "--live-interval 7s": "skep.live.interval:7s",
  "--live-timeout 7s": "skep.live.timeout:7s",
  "--live-retries 7": "skep.live.retries:7",
  "--live-start-period 7s": "skep.live.start-period:7s",
  "--update-deadline 7m": "skep.update.deadline:7m",
  "--update-gate-command true": "skep.update.gate.command:true",
  "--update-gate-metric m": "skep.update.gate.metric:m",
  "--update-steps 1,2": "skep.update.steps:1,2",
};
const PROFILE = { "--profile more": "shop_extra" };
const PRIVILEGED = { "--allow-privileged": "skep.privileged" };
const SOURCE = { ...PROFILE, "--compose-file other.yaml": "shop_other" };
const DEPLOY = {
  ...PROFILE,
  ...LOGIN,
  "--plan": "!POST /services/create",
  "--prune": "DELETE /services/db",
  "--resolve-image never": "!/distribution/",
};
const SSH = { "--ssh beta=bob@far": "ssh bob@far", "--ssh-user ann": "ssh ann@203.0.113.72" };
const SURVEY = {
  ...SSH,
  "--from ann@alpha": "ssh ann@alpha",
  "--secret other=file": "--secret names other",
};
const PACKAGE = { "--package DIR/skep.deb": "dpkg --install" };
const MOVE = {
  ...SURVEY,
  "--data-path-addr eth2": "dataPathAddr:eth2",
  "--journal DIR/own.json": "file own.json",
  "--secret pw=/pw": "secretFiles:{pw:/pw}",
  "--with-registry-auth": "withRegistryAuth:true",
};

export const FLAG_EFFECTS: Readonly<Record<string, Effects>> = {
  " | --host tcp://a.test:1 node ls": TLS,
  " | node ls": {
    "--context prod": "prod.test",
    "--host tcp://a.test:1": "a.test",
    "--version": "!GET /nodes",
  },
  "apply | -d -y shop": { ...DEPLOY, "--file other.yaml": "shop_other" },
  "apply | -d shop": { "--yes": "POST /services/create" },
  "apply | -y shop": { "--detach": "!The service runs" },
  "apply | -d -y -f power.yaml shop": PRIVILEGED,
  "backup | -": { "--quiet": "!protect it from other users" },
  "ca | --rotate": {
    "--ca-cert /cert": "SigningCACert:PEM of cert",
    "--detach": "!GET /nodes",
    "--quiet": "!rotated TLS",
  },
  "ca | --rotate --ca-cert /cert": { "--ca-key /key": "SigningCAKey:PEM of key" },
  "config create | conf file": {
    "--label a=b": "Labels:{a:b}",
    "--template-driver golang": "Templating:{Name:golang}",
  },
  "config inspect | conf": { ...inspect(), ...PRETTY },
  "config ls": { ...FILTER, ...list("Name", "conf", "c1") },
  "context create | new": { "--from prod": "new.json: {host:tcp://prod.test" },
  "context create | --from prod new": CONTEXT,
  "context inspect | prod": inspect("Name"),
  "context ls": list("Name", "default", "default"),
  "context update | prod": CONTEXT,
  "access oidc set | --client-id a --client-secret-file file --origin a": {
    "--issuer b": "Issuer:b",
  },
  "access oidc set | --issuer a --client-secret-file file --origin a": {
    "--client-id b": "ClientID:b",
  },
  "access oidc set | --issuer a --client-id a --origin a": {
    "--client-secret-file pass": "ClientSecret:from-file",
  },
  "access oidc set | --issuer a --client-id a --client-secret-file file": {
    "--origin b": "Origin:b",
  },
  "access oidc set | --issuer a --client-id a --client-secret-file file --origin a": {
    "--ca-file /ca": "CACert:PEM of ca",
    "--groups-claim roles": "GroupsClaim:roles",
  },
  "dashboard | --url": { "--origin https://a.test": "Origin:https://a.test" },
  doctor: answer("Well"),
  history: { ...list("Name", "web"), "--limit 7": "limit:7" },
  "image ls": list("Name", "app:1", "1d"),
  "image push | --from-nodes app:1": { "--node beta": "Nodes:[beta]", ...NO_PROGRESS },
  "image push | app:1": { "--from-nodes": "!Upload" },
  info: answer("Swarm", "LocalNodeState: active"),
  init: {
    ...ADDRESSES,
    ...AVAILABILITY,
    ...DAEMON,
    ...SWARM,
    "--data-path-port 7777": "DataPathPort:7777",
    "--default-addr-pool 10.7.0.0/16": "DefaultAddrPool:[10.7.0.0/16]",
    "--default-addr-pool-mask-length 27": "SubnetSize:27",
    "--force-new-cluster": "ForceNewCluster:true",
  },
  "join | --token T manager": { ...ADDRESSES, ...AVAILABILITY, ...DAEMON },
  "join-token create": {
    "--expires 7s": "Lifetime:7000000000",
    "--from 10.7.0.0/16": "From:[10.7.0.0/16]",
    "--uses 7": "UsesMax:7",
  },
  "join-token ls": { ...FILTER, ...list("Name", "ci", "j1") },
  "logs | web": LOGS,
  "migrate export | --dry-run": answer("Blockers"),
  "migrate export | --yes": MOVE,
  "migrate export": { "--dry-run": "!--yes", "--yes": "file migration.json" },
  "migrate plan | --package DIR/skep.deb": { ...SURVEY, ...answer("Blockers") },
  "migrate plan": { "--package DIR/skep.deb": "!--package" },
  "migrate run | --yes --package DIR/skep.deb": { ...MOVE, "--docker-socket": "dockerSocket:true" },
  "migrate run | --package DIR/skep.deb": { "--yes": "file migration.json" },
  "migrate run | --yes": PACKAGE,
  "migrate undo | --yes": MOVE,
  "migrate undo": { "--yes": "file migration.json" },
  "network create | net": {
    "--attachable": "Attachable:true",
    "--config-from lan": "ConfigFrom:{Network:lan}",
    "--config-only": "ConfigOnly:true",
    "--driver macvlan": "Driver:macvlan",
    "--ingress": "Ingress:true",
    "--internal": "Internal:true",
    "--ipam-driver own": "IPAM:{Driver:own",
    "--ipam-opt a=b": "Options:{a:b},Config",
    "--ipv6": "EnableIPv6:true",
    "--label a=b": "Labels:{a:b}",
    "--opt a=b": "Options:{a:b},Labels",
    "--scope swarm": "Scope:swarm",
    "--subnet 10.7.0.0/24": "Subnet:10.7.0.0/24",
  },
  "network create | --subnet 10.7.0.0/24 net": {
    "--aux-address a=10.7.0.9": "AuxiliaryAddresses:{a:10.7.0.9}",
    "--gateway 10.7.0.9": "Gateway:10.7.0.9",
    "--ip-range 10.7.0.0/25": "IPRange:10.7.0.0/25",
  },
  "network doctor": answer("Nodes"),
  "network inspect | front": { ...inspect("Id"), "--verbose": "verbose:true" },
  "network ls": { ...FILTER, ...list("Name", "front", "n1"), "--no-trunc": `n1${ID}` },
  "network rm | gone": { "--force": "!not found" },
  "network update | --subnet-add 10.6.0.0/24 front": {
    "--subnet-add 10.7.0.0/24": "Subnet:10.7.0.0/24",
  },
  "node add | --package DIR/skep.deb new": {
    "--advertise-addr eth1": "AdvertiseAddr:eth1",
    "--docker-socket": "swarm install --docker-socket",
    "--init": "POST /swarm/init",
    "--label a=b": "Labels:{a:b}",
    "--role manager": "joining as a manager",
  },
  "node add | new": PACKAGE,
  "node drain | --wait beta": { "--quiet": "!1 task left" },
  "node inspect | alpha": { ...inspect(), ...PRETTY },
  "node evict": { "--held": "POST /skep/v1/nodes/evict" },
  "node rm | beta": { "--force": "force:" },
  "node ls": { ...FILTER, ...list("Hostname", "alpha", "aa") },
  "node ps": TASKS,
  "node update | beta": { "--role manager": "Role:manager" },
  "node what-if | --down beta": answer("Services"),
  "team create | web": {
    "--cpus 2": "cpus:2",
    "--memory 1g": "memory:1g",
    "--tasks 3": "tasks:3",
    "--ports none": "ports:none",
  },
  "team update | web": {
    "--cpus 2": "cpus:2",
    "--memory 1g": "memory:1g",
    "--tasks 3": "tasks:3",
    "--ports none": "ports:none",
  },
  "team ls": list("Name", "web", "web"),
  "notify add | https://chat.test": { "--heartbeat": "Heartbeat:true", "--name chat": "Name:chat" },
  "notify ls": list("Name", "chat", "r1"),
  ps: TASKS,
  "rejoin | manager": ADDRESSES,
  "restore | file": { ...ADDRESSES, ...DAEMON },
  "run | web date": {
    ...COMMAND,
    "--entrypoint sh": "Command:[sh,date]",
    "--with-volumes": "VolumesOfSlot:1",
  },
  "secret create | pw file": {
    "--label a=b": "Labels:{a:b}",
    "--template-driver golang": "Templating:{Name:golang}",
  },
  "secret inspect | pw": { ...inspect(), ...PRETTY },
  "secret ls": { ...FILTER, ...list("Name", "pw", "s1") },
  "service autoscale | web": answer("Replicas"),
  "service create | -d nginx": {
    ...SERVICE,
    "--generic-resource gpu=2": "Kind:gpu,Value:2",
    "--log-opt b=2": "LogDriver:{Options:{b:2}}",
  },
  "service create | nginx": NO_WAIT,
  "service exec | web date": { ...COMMAND, ...CHOICE },
  "service history | web": list("Revision", "1", "1"),
  "service inspect | web": inspect(),
  "service logs | web": LOGS,
  "service ls": { ...FILTER, ...list("Name", "db", "db") },
  "service move | web": {
    "--leave-data": "LeaveData:true",
    "--overwrite": "Overwrite:true",
    "--to beta": "Node:beta",
    ...NO_PROGRESS,
  },
  "service port-forward | web 0:80": {
    "--address 127.0.0.2": "Forwarding 127.0.0.2",
    "--node beta": "task t2",
    "--slot 2": "task t2",
    "--task t2": "task t2",
  },
  "service ps | web": TASKS,
  "service rebalance": {
    ...list("Name", "web.1", "t1"),
    "--detach": "!GET /skep/v1/moves",
    "--dry-run": "DryRun:true",
    "--max-moves 7": "MaxMoves:7",
  },
  "service restart | web": NO_WAIT,
  "service rollback | web": { ...NO_WAIT, "--to 7": "rollback:7" },
  "service scale | web=2": { "--detach": "!GET /tasks" },
  "service update | -d web": {
    ...SERVICE,
    "--abort": "/abort",
    "--continue": "/continue",
    "--pause": "/pause",
    "--log-opt b=2": "Name:syslog,Options:{a:1,b:2}",
  },
  "service update | web": NO_WAIT,
  "stack config | shop": SOURCE,
  "stack deploy | -d shop": { ...DEPLOY, ...SOURCE },
  "stack deploy | -d -c build.yaml shop": { "--build": "Upload:{ID:sha256:own" },
  "stack deploy | shop": { "--detach": "!GET /tasks" },
  "stack diff | shop": SOURCE,
  "stack config | -c power.yaml shop": PRIVILEGED,
  "stack deploy | -d -c power.yaml shop": PRIVILEGED,
  "stack diff | -c power.yaml shop": PRIVILEGED,
  "stack logs | shop": LOGS,
  "stack ls": { ...list("Name", "shop", "shop"), "--filter name=other": "!shop", ...FILTER },
  "stack ps | shop": TASKS,
  "stack rm | shop": { "--detach": "!GET /tasks" },
  "stack services | shop": { ...FILTER, ...list("Name", "db", "db") },
  "task exec | t1 date": COMMAND,
  "task inspect | t1": inspect(),
  "task logs | t1": LOGS,
  "task ls": TASKS,
  "task stats | --no-stream t1": { ...list("Name", "web.1"), "--no-trunc": `t1${ID} ` },
  "task why | t1": answer("TaskID"),
  "task why-not | t1 beta": answer("TaskID"),
  "update | --max-snapshots 0": SWARM,
  "upgrade | --package DIR/skep.deb": SSH,
  version: answer("Client", "NodeVersion:"),
  "volume backup | data -": {
    ...PLACE,
    ...NO_PROGRESS,
    "--encrypt": "!content",
    "--exec sync": "Command:sync",
    "--stop": "Stop:true",
  },
  "volume backup | data DIR/old": { "--force": "Backed up data" },
  "volume backups": list("ID", "b1", "b1"),
  "volume backups rm | b1": { "--node beta": "node:beta" },
  "volume backups save | b1 DIR/old": { "--force": "Saved b1" },
  "volume backups save | b1 -": { "--node beta": "node:beta" },
  "volume choose | --node beta data": {
    ...NO_PROGRESS,
    "--empty": "Empty:true",
    "--replica web.2": "Service:web,Slot:2",
    "--runtime process": "runtime:process",
  },
  "volume choose | data": { "--node beta": "node:beta" },
  "volume ls": {
    ...list("Name", "data", "data"),
    "--no-size": "size:false",
    "--node beta": "node:beta",
    "--unused": "!mounted",
  },
  "volume prune": { "--node beta": "node:beta" },
  "volume recover | beta": {
    "--partial": "Partial:true",
    "--passphrase-file pass": "Passphrase:from-file",
    "--to alpha": "To:alpha",
  },
  "volume restore | data -": {
    ...PLACE,
    ...NO_PROGRESS,
    "--overwrite": "Overwrite:true",
    "--stop": "Stop:true",
  },
  "volume rm | data": { ...PLACE, "--force": "force:true" },
};
