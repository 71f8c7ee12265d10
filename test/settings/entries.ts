/** The settings that are refused, and those whose effect has a test outside the tables of this folder. */

/** A command line of `swarm`, or a request with its body; and the refusal. */
export type Refusal = readonly [request: string, refusal: RegExp, body?: object];

const IMAGE = { Image: "nginx" };
const service = (TaskTemplate: object, refusal: RegExp): Refusal => [
  "POST /services/create",
  refusal,
  { TaskTemplate },
];
const swarm = (spec: object, refusal: RegExp): Refusal => [
  "POST /swarm/update?version=VERSION",
  refusal,
  spec,
];
const EXTERNAL_CA = "--external-ca protocol=cfssl,url=https://ca.test";
const NO_EXTERNAL_CA = /external certificate authorities are not supported/;

/** By definition or command, and the names in it. Their defaults are accepted. */
export const REFUSED: Readonly<Record<string, Refusal>> = {
  "SwarmSpec: Name": swarm({ Name: "other" }, /must be named "default"/),
  "Raft: KeepOldSnapshots": swarm(
    { Raft: { KeepOldSnapshots: 2 } },
    /KeepOldSnapshots cannot be 2/,
  ),
  "Raft: ElectionTick": swarm({ Raft: { ElectionTick: 20 } }, /ElectionTick cannot be 20/),
  "Raft: HeartbeatTick": swarm({ Raft: { HeartbeatTick: 2 } }, /HeartbeatTick cannot be 2/),
  "ExternalCAs: Protocol URL Options CACert": swarm(
    {
      CAConfig: {
        ExternalCAs: [{ Protocol: "cfssl", URL: "https://ca.test", Options: {}, CACert: "" }],
      },
    },
    NO_EXTERNAL_CA,
  ),
  "PluginSpec: Name Remote Disabled PluginPrivilege": service(
    { PluginSpec: { Name: "a", Remote: "a", Disabled: true, PluginPrivilege: [] } },
    /plugin services are not supported/,
  ),
  "TaskSpec: Runtime": service({ Runtime: "other", ContainerSpec: IMAGE }, /unsupported runtime/),
  "NetworkAttachmentSpec: ContainerID": service(
    { NetworkAttachmentSpec: { ContainerID: "a" } },
    /cannot run network attachments/,
  ),
  "Mount: ImageOptions.Subpath": service(
    { ContainerSpec: { ...IMAGE, Mounts: [{ Target: "/m", ImageOptions: { Subpath: "a" } }] } },
    /cannot mount an image/,
  ),
  "SecretSpec: Driver.Name Driver.Options": [
    "POST /secrets/create",
    /from plugins are not supported/,
    { Name: "a", Driver: { Name: "vault", Options: {} } },
  ],
  "GET /configs filter: names": ['GET /configs?filters={"names":["a"]}', /invalid filter 'names'/],
  "NetworkCreateRequest: EnableIPv4": [
    "POST /networks/create",
    /IPv4 cannot be disabled/,
    { Name: "a", Driver: "overlay", EnableIPv4: false },
  ],
  "IPAM: Driver": [
    "POST /networks/create",
    /IPAM driver "own" is not supported/,
    { Name: "a", Driver: "overlay", IPAM: { Driver: "own" } },
  ],
  "swarm ca: --external-ca": [`swarm ca --rotate ${EXTERNAL_CA}`, NO_EXTERNAL_CA],
  "swarm init: --external-ca": [`swarm init --force-new-cluster ${EXTERNAL_CA}`, NO_EXTERNAL_CA],
  "swarm update: --external-ca": [`swarm update ${EXTERNAL_CA}`, NO_EXTERNAL_CA],
  "swarm update: --max-snapshots": [
    "swarm update --max-snapshots 2",
    /KeepOldSnapshots cannot be 2/,
  ],
  "swarm secret create: --driver": [
    "swarm secret create --driver vault a",
    /from plugins are not supported/,
  ],
};

/**
 * Under each definition, route or command: a file below `test/`, without `.test.ts`, and the names whose effect it
 * tests. `NAME=WORD` gives the word that the file has for a name. `FILE.json` holds the cases of a test.
 */
export const TESTED_ELSEWHERE = `
SwarmInitRequest
  api/routes/swarm: ListenAddr AdvertiseAddr
  settings/swarm: DataPathAddr DataPathPort DefaultAddrPool SubnetSize ForceNewCluster Availability
  node/swarmd.long: AutoLockManagers
SwarmJoinRequest
  settings/swarm: ListenAddr AdvertiseAddr DataPathAddr RemoteAddrs JoinToken Availability
SwarmUnlockRequest
  api/routes/swarm: UnlockKey
SwarmSpec
  node/swarmd.long: Labels
  manager/orchestrator/task-reaper: TaskHistoryRetentionLimit
  manager/dispatcher/dispatcher: HeartbeatPeriod
  manager/control/clusters: AutoLockManagers
  settings/requests: LogDriver.Name LogDriver.Options
Raft
  settings/swarm: SnapshotInterval LogEntriesForSlowFollowers
CAConfig
  ca/signer: NodeCertExpiry
  manager/control/clusters: ForceRotate
  settings/swarm: SigningCACert SigningCAKey
POST /swarm/leave
  api/routes/swarm: force
POST /swarm/update
  api/routes/swarm: version
  settings/requests: rotateWorkerToken rotateManagerToken rotateManagerUnlockKey
NodeSpec
  settings/requests: Labels
  manager/roles: Role=desiredRole
  manager/orchestrator/drain: Availability=setAvailability
POST /nodes/{id}/update
  api/routes/nodes: version
DELETE /nodes/{id}
  api/routes/nodes: force
ServiceSpec
  api/routes/services: Name Labels Networks
Mode
  manager/orchestrator/replicated: Replicas
  manager/orchestrator/global: Global
  manager/orchestrator/jobs: MaxConcurrent TotalCompletions GlobalJob
UpdateConfig
  manager/orchestrator/update: Parallelism Delay FailureAction Monitor MaxFailureRatio Order
RollbackConfig
  settings/rollback: Parallelism Delay FailureAction Monitor MaxFailureRatio Order
EndpointSpec
  manager/allocator/addresses: Mode=DNSRR
EndpointPortConfig
  worker/runtime/docker/container-config: Protocol TargetPort PublishedPort PublishMode
TaskSpec
  manager/orchestrator/plan/replicated: ForceUpdate
NetworkAttachmentConfig
  manager/allocator/addresses: Target
  worker/network/names/answer: Aliases
  worker/runtime/docker/container-networks: DriverOpts
Reservations
  manager/scheduler/scheduler: MemoryBytes=gib
  manager/scheduler/filters: NanoCPUs=cpus NamedResourceSpec=named DiscreteResourceSpec=discrete
RestartPolicy
  manager/orchestrator/replicated: Condition Delay MaxAttempts Window
Placement
  manager/scheduler/scheduler: Constraints
  manager/scheduler/filters: MaxReplicas Platforms.Architecture Platforms.OS
  manager/scheduler/strategies: SpreadDescriptor
Secrets
  docker/worker/docker-runtime: SecretID File.Name File.UID File.GID File.Mode
  manager/control/services: SecretName
Configs
  docker/worker/docker-runtime: ConfigID File.Name File.UID File.GID File.Mode
  manager/control/services: ConfigName
GET /services
  api/routes/services: status
GET /services/{id}
  manager/control/services: insertDefaults
POST /services/create
  api/routes/services: X-Registry-Auth
POST /services/{id}/update
  api/routes/services: version rollback
  settings/requests: registryAuthFrom X-Registry-Auth
GET /services/{id}/logs
  api/routes/logs: details follow stdout stderr since timestamps tail
GET /tasks filter
  api/routes/tasks: _up-to-date
GET /tasks/{id}/logs
  api/routes/logs: details follow stdout stderr since timestamps tail
SecretSpec
  api/routes/objects: Name Labels
  worker/runtime/process/process-runtime: Data Templating.Name=templating
POST /secrets/{id}/update
  settings/requests: version
ConfigSpec
  api/routes/objects: Name Labels
  docker/worker/container-fields: Data Templating.Name=templating
POST /configs/{id}/update
  settings/requests: version
NetworkCreateRequest
  api/routes/objects: Name Labels
  docker/system/native-networks.long: Driver Scope ConfigFrom=--config-from
  api/local: ConfigOnly
  settings/requests: Options Internal
  manager/dispatcher/attachments: Attachable
  manager/control/networks: Ingress
  manager/allocator/ipv6: EnableIPv6=ipv6Enabled
IPAM
  manager/allocator/networks: Subnet Gateway IPRange=range
  manager/allocator/addresses: AuxiliaryAddresses=reserved
GET /networks/{id}
  settings/requests: verbose scope
POST /networks/prune filter
  settings/requests: until label label!
VolumeCreateRequest
  api/routes/volumes: Labels
  manager/cluster-volumes/csi-controller: Name Driver DriverOpts=parameters
ClusterVolumeSpec
  manager/scheduler/filters: Group Scope Sharing Availability
  manager/cluster-volumes/csi-controller: FsType MountFlags Secrets.Key=secrets Secrets.Secret Requisite Preferred RequiredBytes LimitBytes
  worker/volumes/csi-node: BlockVolume=block
PUT /volumes/{name}
  api/routes/volumes: version
DELETE /volumes/{name}
  api/routes/volumes: force

swarm
  cli/login: --team
swarm access grant
  cli/login: --group --role --team
  system/revocation.long: --yes
swarm access invite
  cli/login: --role --team --ttl
  system/revocation.long: --yes
swarm access ls
  cli/login: --format --output=-o --quiet=-q
swarm access open
  cli/login: --cert --key --name --port
swarm access revoke
  cli/login: --group --team
  system/revocation.long: --yes
swarm invite
  cli/invite.long: --ci --plan --port --project --role --team --ttl --yes
swarm login
  cli/login: --name --renew
swarm logout
  cli/login: --force
swarm token create
  cli/login: --role --team --ttl
swarm token ls
  cli/login: --format --output=-o --quiet=-q
swarm apply
  cli/login: --detailed-exit
  cli/project-edits.long: --data
  cli/stack: --planned
swarm backup state save
  cli/backup: --encrypt --force --passphrase-file
swarm backup state verify
  settings/flag-effects.long: --passphrase-file
swarm ca
  cli/cluster: --cert-expiry --rotate
swarm context create
  cli/context: --from-docker
swarm context rm
  cli/context: --force=-f
swarm dashboard
  dashboard/terminal.long: --serve --url
swarm events
  cli/events: --filter=-f --format --output=-o --since --until
swarm history
  cli/history: --kind --name --since --verify
swarm init
  settings/swarm: --max-snapshots=KeepOldSnapshots
swarm install
  docker/lab/docker-socket: --docker-socket
  cli/install: --dry-run --group --root --upgrade
swarm join
  cli/cluster: --token --token-file
swarm join-token
  cli/cluster: --quiet=-q --rotate
swarm join-token create
  cli/cluster: --availability --label --name --quiet=-q --role
swarm leave
  cli/cluster: --force
  cli/announce: --yes
swarm doctor
  cli/doctor: --bundle
swarm network doctor
  cli/network-doctor: --fix
swarm node add
  cli/node-add: --yes
swarm node drain
  cli/announce: --yes
  cli/move-data: --leave-data --with-data
  cli/wait: --wait
  system/everyday.long: --deadline
swarm node reboot
  client/hosts/reboot: --yes --all --force --if-required --run --start-over --timeout
swarm node retire
  cli/node-retire.long: --force --gone --leave-data --plan --ssh --ssh-user --yes
  client/hosts/retire-plan: --leave-backups --leave-images
swarm node update
  cli/announce: --yes
  cli/cluster: --availability --label-add --label-rm
swarm node promote
  cli/announce: --yes
swarm node demote
  cli/announce: --yes
swarm node evict
  cli/announce: --yes
swarm node rm
  cli/announce: --yes
swarm node what-if
  cli/forecast: --down
swarm recover
  cli/recover: --plan --yes
swarm backup state restore
  cli/restore: --node-grace
  settings/flag-effects.long: --passphrase-file
swarm service create
  cli/golden/service-create.json: --cap-add --cap-drop --config --constraint --container-label --credential-spec --dns --dns-option --dns-search
    --endpoint-mode --entrypoint --env=-e --env-file --group --host --hostname --init --isolation --label=-l --limit-cpu --limit-memory
    --limit-pids --log-driver --max-concurrent --mode --mount --name --network --no-healthcheck --no-resolve-image --placement-pref --publish=-p
    --read-only --replicas --replicas-max-per-node --reserve-cpu --reserve-memory --restart-condition --restart-max-attempts --rollback-order
    --secret --stop-grace-period --stop-signal --sysctl --tty=-t --ulimit --update-delay --update-failure-action --update-max-failure-ratio
    --update-monitor --update-order --update-parallelism --user=-u --workdir=-w
  cli/sidecars: --post-start --pre-start --pre-stop --sidecar
  docker/system/secret-env.long: --secret-env
  cli/service-create: --affinity --depends-on --device --memory-swap --privileged --runtime --schedule
  cli/forecast: --plan
swarm service inspect
  cli/listing: --pretty
swarm service update
  cli/golden/service-update.json: --args --cap-add --cap-drop --config-add --config-rm --constraint-add --constraint-rm --container-label-add
    --container-label-rm --credential-spec --dns-add --dns-option-add --dns-option-rm --dns-rm --dns-search-add --dns-search-rm --endpoint-mode
    --entrypoint --env-add --env-rm --force --generic-resource-add --generic-resource-rm --group-add --group-rm --health-cmd --host-add --host-rm
    --hostname --image --init --isolation --label-add --label-rm --limit-cpu --limit-memory --limit-pids --log-driver --max-concurrent --mount-add
    --mount-rm --network-add --network-rm --no-healthcheck --no-resolve-image --placement-pref-add --placement-pref-rm --publish-add --publish-rm
    --read-only --replicas --replicas-max-per-node --reserve-cpu --reserve-memory --restart-condition --restart-max-attempts --rollback-order
    --secret-add --secret-rm --stop-grace-period --stop-signal --sysctl-add --sysctl-rm --tty --ulimit-add --ulimit-rm --update-delay
    --update-failure-action --update-max-failure-ratio --update-monitor --update-order --update-parallelism --user --workdir
  cli/sidecars: --post-start --pre-start --pre-stop --sidecar-add --sidecar-rm
  docker/system/secret-env.long: --secret-env
  cli/service-update: --affinity --depends-on --device --memory-swap --privileged --rollback --schedule
  cli/forecast: --plan
swarm service wait
  cli/wait: --quiet=-q --timeout
swarm stack deploy
  cli/project-edits.long: --data
  cli/stack: --planned
swarm compose
  cli/compose: --project-directory
swarm compose create
  cli/compose-up.long: --data --dry-run --force-recreate --no-build --no-recreate --pull --quiet-pull --remove-orphans --scale --yes
  docker/lab/up: --build
swarm compose rm
  cli/compose-down: --force=-f --stop=-s --volumes=-v
swarm down
  cli/compose-down: --remove-orphans --timeout=-t --volumes=-v --yes
swarm stop
  cli/compose-stop.long: --timeout
swarm start
  cli/compose-stop.long: --wait --wait-timeout
swarm restart
  cli/compose-stop.long: --no-deps --timeout
swarm compose kill
  cli/compose-stop.long: --remove-orphans --signal
swarm compose build
  cli/compose-images.long: --build-arg --builder --memory=-m --no-cache --progress --pull --push --quiet=-q --ssh --with-dependencies
  cli/compose-show: --provenance --sbom
swarm compose wait
  cli/compose-show: --down-project
swarm compose pull
  cli/compose-images.long: --ignore-buildable --ignore-pull-failures --include-deps --policy --quiet=-q
swarm compose
  cli/compose-show: --ansi --progress
swarm compose config
  cli/compose-config: --format --services --volumes --networks --profiles --images --output --quiet
  cli/compose-config: --no-consistency --no-env-resolution --no-interpolate --no-normalize --no-path-resolution
swarm compose ls
  cli/compose-show: --all --filter --format --quiet
swarm compose version
  cli/compose-show: --format --short
swarm compose port
  cli/compose-show: --index --protocol
swarm compose images
  cli/compose-show: --format --quiet
swarm compose volumes
  cli/compose-show: --format --quiet
swarm compose ps
  cli/compose-show: --all --filter --format --no-trunc --orphans --quiet --services --status
swarm compose logs
  cli/compose-show: --follow --index --no-color --no-log-prefix --since --tail --timestamps --until
swarm up
  cli/compose: --no-deps
  cli/site-options.long: --https-option
  cli/compose-up.long: --abort-on-container-exit --abort-on-container-failure --always-recreate-deps --attach --attach-dependencies --detailed-exit
    --dry-run --exit-code-from --force-recreate --no-attach --no-build --no-color --no-log-prefix --no-recreate --no-start --pull --quiet-pull
    --detach=-d --scale --timestamps --wait --wait-timeout
  cli/project-edits.long: --data
  cli/up.long: --planned
swarm stack rollback
  cli/project-edits.long: --yes
  cli/stack-rollback.long: --detach=-d --force --plan
swarm logs
  docker/lab/sidecars: --container
swarm compose cp
  docker/system/compose-commands.long: --all --archive=-a --follow-link=-L --index
swarm compose run
  cli/compose-run.long: --cap-add --cap-drop --data --detach=-d --entrypoint --env=-e --env-from-file --label=-l --no-deps --publish=-p --pull --quiet-pull --rm
  cli/compose-run.long: --quiet=-q --remove-orphans --service-ports --use-aliases --user=-u --volume=-v --workdir=-w --interactive --no-tty=-T --no-TTY --tty
  docker/system/compose-commands.long: --build
swarm compose exec
  cli/compose-exec: --env=-e --index --interactive --no-tty=-T --no-TTY --tty=-it --user=-u --workdir=-w
swarm run
  cli/compose-exec: --no-tty=-T --rm
swarm service exec
  cli/compose-exec: --no-tty=-T
  docker/lab/sidecars: --container
swarm service logs
  docker/lab/sidecars: --container
swarm task exec
  cli/compose-exec: --no-tty=-T
  docker/lab/sidecars: --container
swarm task logs
  docker/lab/sidecars: --container
swarm task top
  docker/lab/sidecars: --container
swarm task stats
  system/task-access.long: --no-stream
swarm uninstall
  cli/install: --dry-run --purge --root
swarm unlock-key
  cli/cluster: --quiet=-q --rotate
swarm upgrade
  docker/lab/add-nodes: --package
  cli/upgrade-firewalls: --yes
swarm backup volume save
  system/volumes.long: --passphrase-file
swarm backup volume verify
  settings/flag-effects.long: --passphrase-file
swarm volume prune
  cli/volume-removal: --all --dry-run --force
swarm backup volume restore
  system/volumes.long: --passphrase-file

swarmd
  settings/swarmd.long: --version --state-dir --host --runtime --hostname --label --log-level --log-format
  node/options: --docker-host --backup-dir --backup-every --backup-keep --backup-passphrase-file --csi-plugin --timeout-factor
    --tlsverify --prefer-local-images --no-image-gc --image-gc-unused --image-gc-disk --no-task-log-limit
  node/config-file: --config-file --validate
  system/generic-resources.long: --generic-resource --device --cdi-spec-dir
  system/published-ports.long: --data-plane
  docker/system/prometheus.long: --metrics-addr
  dashboard/daily.long: --access --tlscacert --tlscert --tlskey
  docs/examples/daemon.long: --dashboard-addr
swarmd raft verify
  settings/swarmd.long: --state-dir --unlock-key-file
swarmd raft dump
  settings/swarmd.long: --state-dir --unlock-key-file
swarmd raft force-new-cluster
  settings/swarmd.long: --state-dir --unlock-key-file
swarmd raft undo
  settings/swarmd.long: --state-dir
`;
