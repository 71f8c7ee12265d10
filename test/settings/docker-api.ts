/**
 * What a request to Docker's swarm API can set: fields of bodies by their definition, and parameters and filters by
 * their route. Objects that only hold other fields are not named.
 *
 * Source: the names in moby's `api/docs/v1.55.yaml` (the swagger.yaml of that version), commit 03c577dce801. Added are
 * the filters `runtime` and `_up-to-date` and the field `AutoLockManagers` of init, which Docker takes without
 * documenting them. `POST /networks/{id}/connect` is about containers and not part of this list.
 */
export const DOCKER_SETTINGS: Readonly<Record<string, string>> = {
  SwarmInitRequest:
    "ListenAddr AdvertiseAddr DataPathAddr DataPathPort DefaultAddrPool SubnetSize ForceNewCluster AutoLockManagers Availability",
  SwarmJoinRequest: "ListenAddr AdvertiseAddr DataPathAddr RemoteAddrs JoinToken Availability",
  SwarmUnlockRequest: "UnlockKey",
  SwarmSpec:
    "Name Labels TaskHistoryRetentionLimit HeartbeatPeriod AutoLockManagers LogDriver.Name LogDriver.Options",
  Raft: "SnapshotInterval KeepOldSnapshots LogEntriesForSlowFollowers ElectionTick HeartbeatTick",
  CAConfig: "NodeCertExpiry SigningCACert SigningCAKey ForceRotate",
  ExternalCAs: "Protocol URL Options CACert",
  "POST /swarm/leave": "force",
  "POST /swarm/update": "version rotateWorkerToken rotateManagerToken rotateManagerUnlockKey",

  NodeSpec: "Name Labels Role Availability",
  "GET /nodes filter": "id label membership name node.label role",
  "POST /nodes/{id}/update": "version",
  "DELETE /nodes/{id}": "force",

  ServiceSpec: "Name Labels Networks",
  Mode: "Replicas Global MaxConcurrent TotalCompletions GlobalJob",
  UpdateConfig: "Parallelism Delay FailureAction Monitor MaxFailureRatio Order",
  RollbackConfig: "Parallelism Delay FailureAction Monitor MaxFailureRatio Order",
  EndpointSpec: "Mode",
  EndpointPortConfig: "Name Protocol TargetPort PublishedPort PublishMode",
  TaskSpec: "ForceUpdate Runtime LogDriver.Name LogDriver.Options",
  PluginSpec: "Name Remote Disabled PluginPrivilege",
  NetworkAttachmentSpec: "ContainerID",
  NetworkAttachmentConfig: "Target Aliases DriverOpts",
  Resources: "Limits.NanoCPUs Limits.MemoryBytes Limits.Pids SwapBytes MemorySwappiness",
  Reservations: "NanoCPUs MemoryBytes NamedResourceSpec DiscreteResourceSpec",
  RestartPolicy: "Condition Delay MaxAttempts Window",
  Placement: "Constraints SpreadDescriptor MaxReplicas Platforms.Architecture Platforms.OS",
  ContainerSpec: `Image Labels Command Args Hostname Env Dir User Groups TTY OpenStdin ReadOnly StopSignal StopGracePeriod
    Hosts OomScoreAdj Isolation Init Sysctls CapabilityAdd CapabilityDrop Ulimits.Name Ulimits.Soft Ulimits.Hard
    DNSConfig.Nameservers DNSConfig.Search DNSConfig.Options HealthCheck.Test HealthCheck.Interval HealthCheck.Timeout
    HealthCheck.Retries HealthCheck.StartPeriod HealthCheck.StartInterval`,
  Privileges: `CredentialSpec.Config CredentialSpec.File CredentialSpec.Registry SELinuxContext.Disable SELinuxContext.User
    SELinuxContext.Role SELinuxContext.Type SELinuxContext.Level Seccomp.Mode Seccomp.Profile AppArmor.Mode NoNewPrivileges`,
  Mount: `Target Source Type ReadOnly Consistency BindOptions.Propagation BindOptions.NonRecursive BindOptions.CreateMountpoint
    BindOptions.ReadOnlyNonRecursive BindOptions.ReadOnlyForceRecursive VolumeOptions.NoCopy VolumeOptions.Labels
    VolumeOptions.DriverConfig.Name VolumeOptions.DriverConfig.Options VolumeOptions.Subpath ImageOptions.Subpath
    TmpfsOptions.SizeBytes TmpfsOptions.Mode TmpfsOptions.Options`,
  Secrets: "SecretID SecretName File.Name File.UID File.GID File.Mode",
  Configs: "ConfigID ConfigName Runtime File.Name File.UID File.GID File.Mode",
  "GET /services": "status",
  "GET /services filter": "id label mode name runtime",
  "GET /services/{id}": "insertDefaults",
  "POST /services/create": "X-Registry-Auth",
  "POST /services/{id}/update": "version registryAuthFrom rollback X-Registry-Auth",
  "GET /services/{id}/logs": "details follow stdout stderr since timestamps tail",

  "GET /tasks filter": "desired-state id label name node service runtime _up-to-date",
  "GET /tasks/{id}/logs": "details follow stdout stderr since timestamps tail",

  SecretSpec: "Name Labels Data Driver.Name Driver.Options Templating.Name Templating.Options",
  "GET /secrets filter": "id label name names",
  "POST /secrets/{id}/update": "version",
  ConfigSpec: "Name Labels Data Templating.Name Templating.Options",
  "GET /configs filter": "id label name names",
  "POST /configs/{id}/update": "version",

  NetworkCreateRequest:
    "Name Driver Scope Internal Attachable Ingress ConfigOnly ConfigFrom EnableIPv4 EnableIPv6 Options Labels",
  IPAM: "Driver Options Subnet IPRange Gateway AuxiliaryAddresses",
  "GET /networks filter": "dangling driver id label name scope type",
  "GET /networks/{id}": "verbose scope",
  "POST /networks/prune filter": "until label label!",

  VolumeCreateRequest: "Name Driver DriverOpts Labels",
  ClusterVolumeSpec: `Group Scope Sharing FsType MountFlags BlockVolume Secrets.Key Secrets.Secret Requisite Preferred
    RequiredBytes LimitBytes Availability`,
  "GET /volumes filter": "dangling driver label name",
  "PUT /volumes/{name}": "version",
  "DELETE /volumes/{name}": "force",
};
