import type { HostInfo } from "../swarm-node.ts";
import type { Docker, Json } from "./common.ts";

/**
 * Docker's `/info` without the swarm: the facts about the host, and no containers. `release` is the Docker release
 * that the API corresponds to.
 */
export function infoJson(
  facts: HostInfo,
  release: string,
): Json &
  Required<Omit<Docker.Info, "Swarm" | "ID" | "SystemTime" | "Warnings" | "FirewallBackend">> {
  return {
    Containers: 0,
    ContainersRunning: 0,
    ContainersPaused: 0,
    ContainersStopped: 0,
    Images: 0,
    Driver: "",
    DriverStatus: null,
    Plugins: { Volume: null, Network: ["overlay"], Authorization: null, Log: null },
    MemoryLimit: true,
    SwapLimit: true,
    CpuCfsPeriod: true,
    CpuCfsQuota: true,
    CPUShares: true,
    CPUSet: true,
    PidsLimit: true,
    IPv4Forwarding: true,
    Debug: false,
    LoggingDriver: "",
    CgroupDriver: "",
    NEventsListener: 0,
    KernelVersion: facts.kernelVersion,
    OperatingSystem: facts.operatingSystem,
    OSVersion: "",
    OSType: facts.os,
    Architecture: facts.architecture,
    IndexServerAddress: "",
    RegistryConfig: null,
    NCPU: facts.cpus,
    MemTotal: facts.memoryBytes,
    GenericResources: null,
    DockerRootDir: facts.stateDir,
    HttpProxy: "",
    HttpsProxy: "",
    NoProxy: "",
    Name: facts.hostname,
    Labels: Object.entries(facts.labels).map(([key, value]) => `${key}=${value}`),
    ExperimentalBuild: false,
    ServerVersion: release,
    Runtimes: Object.fromEntries(facts.runtimes.map((name) => [name, { path: name }])),
    DefaultRuntime: facts.runtimes[0] ?? "",
    LiveRestoreEnabled: false,
    Isolation: "",
    InitBinary: "",
    SecurityOptions: [],
    Warnings: null,
  };
}
