/**
 * The effects of fields on a task's container: `SETTING: [PART OF TaskTemplate, EFFECT]`. An effect is a text that the
 * request to the engine, without quotes, has with the part and not without it.
 */
type Effect = readonly [template: object, effect: string];

const container = (ContainerSpec: object, effect: string): Effect => [{ ContainerSpec }, effect];
const health = (Healthcheck: object, effect: string): Effect => container({ Healthcheck }, effect);
const privileges = (Privileges: object, effect: string): Effect =>
  container({ Privileges }, effect);
const selinux = (SELinuxContext: object, effect: string): Effect =>
  privileges({ SELinuxContext }, effect);
const mount = (Type: string, more: object, effect: string): Effect => {
  const Source = { bind: "/host", volume: "data" }[Type];
  return container({ Mounts: [{ Type, Source, Target: "/m", ...more }] }, effect);
};
const bind = (BindOptions: object, effect: string): Effect =>
  mount("bind", { BindOptions }, effect);
const volume = (VolumeOptions: object, effect: string): Effect =>
  mount("volume", { VolumeOptions }, effect);
const tmpfs = (TmpfsOptions: object, effect: string): Effect =>
  mount("tmpfs", { TmpfsOptions }, effect);
const ULIMIT = { Ulimits: [{ Name: "nofile", Soft: 7, Hard: 8 }] };

export const CONTAINER_EFFECTS: Readonly<Record<string, Effect>> = {
  "TaskSpec.LogDriver.Name": [{ LogDriver: { Name: "syslog" } }, "LogConfig:{Type:syslog"],
  "TaskSpec.LogDriver.Options": [{ LogDriver: { Options: { a: "b" } } }, "Config:{a:b}"],
  "Resources.Limits.NanoCPUs": [{ Resources: { Limits: { NanoCPUs: 7 } } }, "NanoCpus:7"],
  "Resources.Limits.MemoryBytes": [{ Resources: { Limits: { MemoryBytes: 7 } } }, "Memory:7"],
  "Resources.Limits.Pids": [{ Resources: { Limits: { Pids: 7 } } }, "PidsLimit:7"],
  "Resources.SwapBytes": [
    { Resources: { Limits: { MemoryBytes: 3 }, SwapBytes: 4 } },
    "MemorySwap:7",
  ],
  "Resources.MemorySwappiness": [{ Resources: { MemorySwappiness: 7 } }, "MemorySwappiness:7"],
  "ContainerSpec.Image": container({ Image: "redis" }, "Image:redis"),
  "ContainerSpec.Labels": container({ Labels: { a: "b" } }, "Labels:{a:b"),
  "ContainerSpec.Command": container({ Command: ["a"] }, "Entrypoint:[a]"),
  "ContainerSpec.Args": container({ Args: ["a"] }, "Cmd:[a]"),
  "ContainerSpec.Hostname": container({ Hostname: "a" }, "Hostname:a"),
  "ContainerSpec.Env": container({ Env: ["A=b"] }, "Env:[A=b]"),
  "ContainerSpec.Dir": container({ Dir: "/a" }, "WorkingDir:/a"),
  "ContainerSpec.User": container({ User: "a" }, "User:a"),
  "ContainerSpec.Groups": container({ Groups: ["a"] }, "GroupAdd:[a]"),
  "ContainerSpec.TTY": container({ TTY: true }, "Tty:true"),
  "ContainerSpec.OpenStdin": container({ OpenStdin: true }, "OpenStdin:true"),
  "ContainerSpec.ReadOnly": container({ ReadOnly: true }, "ReadonlyRootfs:true"),
  "ContainerSpec.StopSignal": container({ StopSignal: "HUP" }, "StopSignal:HUP"),
  "ContainerSpec.StopGracePeriod": container({ StopGracePeriod: 7e9 }, "StopTimeout:7"),
  "ContainerSpec.Hosts": container({ Hosts: ["10.0.0.7 a"] }, "ExtraHosts:[a:10.0.0.7]"),
  "ContainerSpec.OomScoreAdj": container({ OomScoreAdj: 7 }, "OomScoreAdj:7"),
  "ContainerSpec.Isolation": container({ Isolation: "hyperv" }, "Isolation:hyperv"),
  "ContainerSpec.Init": container({ Init: true }, "Init:true"),
  "ContainerSpec.Sysctls": container({ Sysctls: { a: "b" } }, "Sysctls:{a:b}"),
  "ContainerSpec.CapabilityAdd": container({ CapabilityAdd: ["ALL"] }, "CapAdd:[ALL]"),
  "ContainerSpec.CapabilityDrop": container({ CapabilityDrop: ["ALL"] }, "CapDrop:[ALL]"),
  "ContainerSpec.Ulimits.Name": container(ULIMIT, "Name:nofile"),
  "ContainerSpec.Ulimits.Soft": container(ULIMIT, "Soft:7"),
  "ContainerSpec.Ulimits.Hard": container(ULIMIT, "Hard:8"),
  "ContainerSpec.DNSConfig.Nameservers": container(
    { DNSConfig: { Nameservers: ["a"] } },
    "Dns:[a]",
  ),
  "ContainerSpec.DNSConfig.Search": container({ DNSConfig: { Search: ["a"] } }, "DnsSearch:[a]"),
  "ContainerSpec.DNSConfig.Options": container({ DNSConfig: { Options: ["a"] } }, "DnsOptions:[a]"),
  "ContainerSpec.HealthCheck.Test": health({ Test: ["NONE"] }, "Test:[NONE]"),
  "ContainerSpec.HealthCheck.Interval": health({ Interval: 7 }, ",Interval:7"),
  "ContainerSpec.HealthCheck.Timeout": health({ Timeout: 7 }, "Timeout:7"),
  "ContainerSpec.HealthCheck.Retries": health({ Retries: 7 }, "Retries:7"),
  "ContainerSpec.HealthCheck.StartPeriod": health({ StartPeriod: 7 }, "StartPeriod:7"),
  "ContainerSpec.HealthCheck.StartInterval": health({ StartInterval: 7 }, "StartInterval:7"),
  "Privileges.SELinuxContext.Disable": selinux({ Disable: true }, "label=disable"),
  "Privileges.SELinuxContext.User": selinux({ User: "a" }, "label=user:a"),
  "Privileges.SELinuxContext.Role": selinux({ Role: "a" }, "label=role:a"),
  "Privileges.SELinuxContext.Type": selinux({ Type: "a" }, "label=type:a"),
  "Privileges.SELinuxContext.Level": selinux({ Level: "a" }, "label=level:a"),
  "Privileges.Seccomp.Mode": privileges({ Seccomp: { Mode: "unconfined" } }, "seccomp=unconfined"),
  "Privileges.Seccomp.Profile": privileges(
    { Seccomp: { Mode: "custom", Profile: btoa("{}") } },
    "seccomp={}",
  ),
  "Privileges.AppArmor.Mode": privileges({ AppArmor: { Mode: "disabled" } }, "apparmor=unconfined"),
  "Privileges.NoNewPrivileges": privileges({ NoNewPrivileges: true }, "no-new-privileges"),
  "Mount.Type": mount("tmpfs", {}, "Type:tmpfs"),
  "Mount.Source": mount("bind", {}, "Source:/host"),
  "Mount.Target": mount("bind", {}, "Target:/m"),
  "Mount.ReadOnly": mount("bind", { ReadOnly: true }, "ReadOnly:true"),
  "Mount.Consistency": mount("bind", { Consistency: "cached" }, "Consistency:cached"),
  "Mount.BindOptions.Propagation": bind({ Propagation: "slave" }, "Propagation:slave"),
  "Mount.BindOptions.NonRecursive": bind({ NonRecursive: true }, ",NonRecursive:true"),
  "Mount.BindOptions.CreateMountpoint": bind({ CreateMountpoint: true }, "CreateMountpoint:true"),
  "Mount.BindOptions.ReadOnlyNonRecursive": bind(
    { ReadOnlyNonRecursive: true },
    "ReadOnlyNonRecursive:true",
  ),
  "Mount.BindOptions.ReadOnlyForceRecursive": bind(
    { ReadOnlyForceRecursive: true },
    "ForceRecursive:true",
  ),
  "Mount.VolumeOptions.NoCopy": volume({ NoCopy: true }, "NoCopy:true"),
  "Mount.VolumeOptions.Labels": volume({ Labels: { a: "b" } }, "Labels:{a:b}"),
  "Mount.VolumeOptions.DriverConfig.Name": volume(
    { DriverConfig: { Name: "a" } },
    "DriverConfig:{Name:a",
  ),
  "Mount.VolumeOptions.DriverConfig.Options": volume(
    { DriverConfig: { Options: { a: "b" } } },
    "Options:{a:b}",
  ),
  "Mount.VolumeOptions.Subpath": volume({ Subpath: "a" }, "Subpath:a"),
  "Mount.TmpfsOptions.SizeBytes": tmpfs({ SizeBytes: 7 }, "SizeBytes:7"),
  "Mount.TmpfsOptions.Mode": tmpfs({ Mode: 7 }, "Mode:7"),
  "Mount.TmpfsOptions.Options": tmpfs({ Options: [["exec"]] }, "Options:[[exec]]"),
};
