import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { ContainerInspectInfo } from "dockerode";
import { SystemCluster, until } from "../../system/cluster.ts";
import type { SwarmProcess } from "../../system/swarm-process.ts";
import { runDocker } from "../docker-cli.ts";
import { IMAGE, useEngine } from "../engine.ts";

const COMMON = `image: "${IMAGE}", command: sleep 300, stop_grace_period: 0s, deploy: { update_config: { monitor: 1ms } }`;

const NO_INTERFACE = "test ! -e /sys/class/net/eth0";

const FILE = `services:
  plain: { ${COMMON}, networks: [bridge],
    volumes: [{ type: bind, source: ./made, target: /made, bind: { create_host_path: true } }],
    shm_size: 96m, tmpfs: ["/run:size=2m,exec", "/owned:uid=7,gid=8,mode=0750,size=1m"], group_add: ["44"], dns_opt: [use-vc],
    mem_limit: 32m, memswap_limit: 48m, cpus: 4096, pids_limit: 50, platform: linux, security_opt: ["no-new-privileges:true"] }
  powerful: { ${COMMON}, network_mode: bridge, privileged: true }
  isolated: { ${COMMON}, network_mode: none,
    pre_start: [{ command: "sh -c '${NO_INTERFACE}'" }, { command: "sh -c '${NO_INTERFACE}'", per_replica: true }] }
  beside: { image: "${IMAGE}", command: sleep 300, stop_grace_period: 0s, network_mode: "service:isolated" }
  sharing: { ${COMMON}, network_mode: host, pid: host, ipc: host, uts: host, cgroup: host, userns_mode: host,
    devices: ["/dev/zero:/dev/given"], device_cgroup_rules: ["c 1:11 r"], security_opt: ["seccomp=profile.json"] }
networks:
  bridge: { external: true }
`;

const PROFILE = {
  defaultAction: "SCMP_ACT_ALLOW",
  syscalls: [{ names: ["mkdir", "mkdirat"], action: "SCMP_ACT_ERRNO" }],
};

describe("the Compose keys that docker stack ignores, on an engine", function () {
  this.timeout(120_000);
  const engine = useEngine();
  const cluster = new SystemCluster();
  let manager: SwarmProcess;

  async function deploy(file: string, ...flags: readonly string[]): Promise<string> {
    const path = join(engine().dir, "compose.yaml");
    await writeFile(path, file);
    const run = await manager.swarm(
      "stack",
      "deploy",
      "--resolve-image",
      "never",
      "-c",
      path,
      ...flags,
      "app",
    );
    assert.equal(run.code, 0, run.out + run.err);
    return run.err;
  }

  async function containerOf(service: string): Promise<ContainerInspectInfo> {
    const { ID } = await until(`${service} runs`, async () =>
      (await cluster.tasks(`app_${service}`)).find(
        ({ DesiredState, Status }) => DesiredState === "running" && Status.State === "running",
      ),
    );
    return engine().docker.getContainer(`app_${service}.1.${ID}`).inspect();
  }

  const inside = async (service: string, script: string): Promise<string> =>
    runDocker(engine().host, ["exec", (await containerOf(service)).Id, "sh", "-c", script]);

  const MOUNT = "mount -t tmpfs none /tmp 2>/dev/null && echo mounted || echo refused";

  before(async () => {
    const flags = [
      "--runtime",
      "docker",
      "--docker-host",
      engine().host,
      "--prefer-local-images",
      "--device",
      "/dev/zero",
    ];
    manager = await cluster.add("m1", flags);
    await cluster.init(manager);
    await writeFile(join(engine().dir, "profile.json"), JSON.stringify(PROFILE));
    await deploy(FILE, "--allow-privileged");
  });
  after(() => cluster.remove());

  it("set sizes, owners, groups and limits", async () => {
    const mounts = await inside("plain", "cat /proc/mounts");
    assert.match(mounts, /^\S+ \/dev\/shm tmpfs \S*size=98304k/m);
    assert.match(mounts, /^\S+ \/run tmpfs (?!\S*noexec)\S*size=2048k/m);
    assert.match(mounts, /^\S+ \/owned tmpfs \S*nosuid,nodev,noexec\S*size=1024k/m);
    assert.equal(await inside("plain", "stat -c '%u:%g %a' /owned /dev/shm"), "7:8 750\n0:0 1777");
    assert.match(
      await inside("plain", "id -G; cat /etc/resolv.conf /proc/self/status"),
      /\b44\b[^]*use-vc[^]*NoNewPrivs:\s1/,
    );
    const { Memory, PidsLimit, NanoCpus } = (await containerOf("plain")).HostConfig;
    const { NCPU } = (await engine().docker.info()) as { NCPU: number };
    assert.deepEqual([Memory, PidsLimit, NanoCpus], [32 << 20, 50, NCPU * 1e9]);
  });

  it("give privileges, devices and the node's namespaces", async () => {
    assert.equal(await inside("plain", MOUNT), "refused");
    assert.equal(await inside("powerful", MOUNT), "mounted");
    assert.equal(
      await inside(
        "sharing",
        "stat -c %t:%T /dev/given; busybox mkdir /new 2>/dev/null || echo refused",
      ),
      "1:5\nrefused",
    );
    const { State, HostConfig: host } = await containerOf("sharing");
    assert.match(await inside("sharing", `cat /proc/${State.Pid}/cmdline`), /^sleep/);
    const { NetworkMode, IpcMode, UTSMode, UsernsMode, DeviceCgroupRules } = host;
    assert.deepEqual(
      [NetworkMode, IpcMode, UTSMode, UsernsMode, DeviceCgroupRules],
      ["host", "host", "host", "host", ["c 1:11 r"]],
    );
  });

  it("leave a service without a network, with its steps, its sidecar and its one-off commands", async () => {
    assert.equal((await containerOf("isolated")).HostConfig.NetworkMode, "none");
    for (const command of [
      ["service", "exec", "app_isolated"],
      ["service", "exec", "--container", "beside", "app_isolated"],
      ["run", "app_isolated"],
    ]) {
      const run = await manager.swarm(...command, "sh", "-c", NO_INTERFACE);
      assert.equal(run.code, 0, run.out + run.err);
    }
  });

  it("create the source of a bind mount", async () => {
    assert.equal(await inside("plain", "stat -c %F /made"), "directory");
  });

  it("are revoked by a deployment without the flag, which reports that and leaves other services unchanged", async () => {
    const { Id } = await containerOf("plain");
    const said = await deploy(
      FILE.replaceAll(/network_mode: (host|bridge)/g, "networks: [bridge]").replace(
        "seccomp=profile.json",
        "seccomp=builtin",
      ),
    );
    assert.match(said, /Service app_powerful loses access to its nodes: privileged\./);
    assert.equal(await inside("powerful", MOUNT), "refused");
    assert.equal((await containerOf("sharing")).HostConfig.PidMode, "");
    assert.equal((await containerOf("plain")).Id, Id);
  });
});
