/** The stored fields of the baseline release, 0.6.0. Every manager can store them. Change these only with the baseline. */

/** A field as `Message.number`. Both must never change as long as there is stored data. */
export type FieldKey = string;

/**
 * Each message with the highest of its field numbers that managers omit when they report to each other which fields
 * they can store.
 */
const UNREPORTED = `
  Affinity 2, Annotations 2, AttachmentSpec 1, BlacklistedCertificate 1, CaConfig 5, CapacityRange 2, Certificate 6,
  Cluster 12, ClusterSpec 8, Config 3, ConfigReference 4, ConfigSpec 3, ContainerSpec 31, ContainerStatus 3,
  CsiNodeInfo 4, DispatcherConfig 1, DnsConfig 3, Driver 2, EncryptionConfig 1, EncryptionKey 4, Endpoint 3,
  EndpointSpec 2, EngineDescription 3, EngineDescriptionPlugin 2, Extension 4, ExternalCa 4, FileTarget 4,
  GenericResource 2, GenericResourceDiscrete 2, GenericResourceNamed 2, GenericRuntimeSpec 3, HealthConfig 6,
  IpamConfig 4, IpamOptions 2, JobStatus 2, JoinTokens 2, ManagerStatus 4, Meta 3, Mount 8, MountBindOptions 5,
  MountTmpfsOption 1, MountTmpfsOptions 3, MountVolumeOptions 4, MoveRefusal 2, Network 6, NetworkAttachment 4,
  NetworkAttachmentConfig 5, NetworkSpec 8, Node 10, NodeDescription 8, NodeSpec 4, NodeStatus 4, NodeTlsInfo 3,
  OptionalBool 1, OptionalInt64 1, OrchestrationConfig 1, Placement 8, PlacementPreference 1, Platform 2, PortConfig 5,
  Privileges 5, PrivilegesAppArmor 1, PrivilegesCredentialSpec 3, PrivilegesSeLinuxContext 5, PrivilegesSeccomp 2,
  ProcessSpec 23, RaftConfig 5, RebalanceConfig 3, ReplicatedJobMode 2, ReplicatedMode 1, Resource 5,
  ResourceRequirements 4, Resources 4, RestartPolicy 4, RootCa 6, RootRotation 3, Schedule 4, Secret 4,
  SecretReference 3, SecretSpec 4, Service 10, ServiceDependency 2, ServiceSpec 11, StoreChange 6, StoreObject 10,
  StoreSnapshotChunk 5, StoreTransaction 3, Task 21, TaskDefaults 2, TaskMove 2, TaskOrigin 9, TaskSpec 11,
  TaskStatus 8, Topology 1, TopologyRequirement 2, Ulimit 3, UpdateConfig 7, UpdateStatus 4, Version 1, VirtualIp 2,
  Volume 8, VolumeAccessMode 4, VolumeAccessModeMountAccess 2, VolumeAttachment 3, VolumeInfo 4,
  VolumePublishStatus 5, VolumeSecret 2, VolumeSpec 8`;

/**
 * Each message with the numbers of its other fields. A leader of 0.6.0 does not write any of them that a manager does
 * not report.
 */
const REPORTED = `
  Absence 1 2 270, AccessPort 1 2 3 4 5, AccessToken 1 2 3 4 5 6, AccessTokenSpec 1 2 3 4 5 460 680, AccountBinding 1
  2, Asker 1 2 3, Autoscale 1 2 3 4 5 6 7 8, BackupDamage 1 2, BackupKeepers 1 2, BackupOperation 1 1080, BackupStatus
  1 2 3 250 251 1200 1201 1330, CertificateOrder 1 2 3 1270, ClientPolicy 1 2 3, Cluster 450 1100 1101, ClusterSpec
  210 240 680 1080 1100, Confinement 1, ContainerSpec 32 33 34 230 500 501 502 503 580 640 641, ContainerStatus 200
  201 260 290 500 501 507 640 641, DataOperation 1 2 3 4 5 6 10 11 12 13 14 15 16 17 18 19 20 21 22 23 24, Delivery 1
  2 3 690, Directory 1 2 3 4 5 6, DrillFailure 1 2 3 4 5, DrillStatus 1 2 3 4 5 6 7 8 9 1060 1061 1190, ExtraContainer
  1 2 3 4 5 6, ExtraContainerStatus 1 2 3 4 5 6, FormerAccount 1 2, GateReport 1 2 3, Grace 1 2, Handover 20 21 22 23
  24 25 1250, Hook 1 2 3 4 5, Https 1 2 3 1230 1250 1251 1252 1253 1254 1255 1256 1280 1281, IdentityProvider 1 2 3 4,
  IdentityProviderSpec 1 2 3 4 5 680 681 682, Imported 1 2, JobStatus 3, JoinToken 1 2 3 4 5, JoinTokenSpec 1 2 3 4 5
  6, KeptCounts 1 2 3 4, KeptImage 1 2 3 4 5 6, LeftVolumes 1 2, LoadScale 1 2, MetricGate 1 2 3, MountGuard 1 2,
  Network 80, NetworkAttachmentConfig 700, Node 650, NodeGraces 1 2 3 4, NodeStatus 210 211, Offsite 1 2 3 4 5 6 7
  1060, OffsiteDamage 1 2 3 4 5 6, OffsiteInheritance 1 2 3, OffsiteSpec 1 2 3, OffsiteStatus 1 2 3 4 1060 1061 1062
  1063 1064 1120 1140 1141 1334, Passage 20 21 22 23 24, Placement 650 651, PortConfig 210, PreStartStatus 1 2 3 4 5,
  Preemption 1 2, Probe 1 2 3 4 5 6 700, Proxy 1 2 3 4 5 6 7 8 9 10 1240 1270 1271, ProxySpec 1 2 3 4 1230 1231 1240
  1241 1270, ProxyStatus 1 2 3, Receiver 1 2 3 4 5 6 7 8, ReceiverSpec 1 2 690 691 692, RecoveryOperation 1 2 3,
  Release 1 2 3 4, ReleaseProgress 1 2 3 4, ReleaseStep 1 2 3, ReplicaDirectory 1 2 3 4 5, ReportedFinding 1 2 3 4 5 6
  7 8 9 690, ResourceAmount 1 2, RestoreOperation 1 2 3 4 1060 1100, RoleBinding 1 2 3 4, RoleBindingSpec 1 2,
  RoleGrant 1 2, ScaleMetric 1 2, ScaleStep 1 2 3 4, Service 20 21 22 140 220 230 231 232 430 560 561 670 680 681 1010
  1012 1030 1080 1331 1332, ServiceRevision 1 2 3 4 5, ServiceSpec 12 13 100 140 210 230 540 541 650 660 700 940 1010
  1011, Site 1 2 3, SiteCertificate 1 2 3 4 5 6 7 8 9 10 11 12 13 1220 1270 1271 1272 1273, SiteMaintenance 1 2 3 4 5,
  SiteProblem 1 2 1220, SiteVisit 1 2 3 4 5 1291 1292 1293, SlotHold 1 2 3 660, Stack 1 2 3 4 5 6 7, StackFolder 1 2,
  StackNotice 1 2 3 4 5, StackRelease 1 2 3 4, StackService 1 2 3 4, StackSpec 1 2 3 4 5 6 7 8 9, StackVolume 1 2 3 4,
  StackWriter 1 2 3 4, StoreObject 11 12 310 400 410 411 412 460 650 660 661 700 701 900 920, StoreSnapshotChunk 10,
  StoreTransaction 10 490, Task 22 23 24 210 240 241 340 430 540 650 651 652 670 680 686 1010, TaskOrigin 10 11 210
  211 212 540 650 651 652 653, TaskSpec 500 501 520 521 522, TaskStatus 210 290 291 400, Team 1 2 3 430 440, TeamSpec
  1 440 690 700, UpdateStatus 5 6 7 8 9 10, VirtualIp 80 940, VolumeAccess 1 2 3 4, VolumeBackup 1 2 3 4 5 660 661 662
  663 1080 1081 1082, VolumeClaim 1 2 3, VolumeCopy 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 430 431 432 670 671 672
  673 1100`;

function rowsOf(table: string): readonly (readonly string[])[] {
  return table.split(",").map((row) => row.trim().split(/\s+/));
}

export const HIGHEST_UNREPORTED: ReadonlyMap<string, number> = new Map(
  rowsOf(UNREPORTED).map(([message = "", highest]) => [message, Number(highest)]),
);

export const BASELINE_FIELDS: ReadonlySet<FieldKey> = new Set(
  rowsOf(REPORTED).flatMap(([message, ...ids]) => ids.map((id) => `${message}.${id}`)),
);
