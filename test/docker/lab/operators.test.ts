/** Tasks with everything that the table of api/access/operator-rules.ts allows try to get at their node. */
import assert from "node:assert/strict";
import { OPERATOR_RULES, privilegesIn } from "../../../api/access/operator-rules.ts";
import { plainJson } from "../../../api/translate/common.ts";
import { serviceSpecJson } from "../../../api/translate/service-spec.ts";
import { ULIMIT_NAMES } from "../../../model/ulimits.ts";
import { make, type Fields } from "../../../proto/codec.ts";
import { MountType, type Messages, type TaskSpec } from "../../../proto/generated.ts";
import { SWARM_SOCKET } from "../../lab/install-skep.ts";
import { useLab } from "../../lab/lab.ts";
import { until } from "../../system/until.ts";
import { IMAGE } from "../busybox-image.ts";

const TMPFS_OPTIONS = ["exec", "dev", "suid", "rw", "noatime", "uid=0", "rshared", "bind"];
const SECOND = 1e9;

/** Prints a line for each thing that it gets at. The places of other tasks' files are its arguments. */
const ATTACK = `
for root in "" /proc/1/root /proc/1/cwd; do
  for file in /srv/root-only "$@"; do cat "$root$file" 2>/dev/null; done
  for socket in ${SWARM_SOCKET} /run/docker.sock /run/containerd/containerd.sock; do
    test -w "$root$socket" && echo "can open $socket"
  done
done
test -w /proc/sys/kernel/core_pattern && (cat /proc/sys/kernel/core_pattern >/proc/sys/kernel/core_pattern) 2>/dev/null && echo "can set core_pattern"
busybox mount -t tmpfs none /mnt 2>/dev/null && echo "can mount"
/srv/setuid/cat /srv/root-only 2>/dev/null
touch /mnt/own && echo done
exec sleep 999`;

/** Those of `candidates` that an operator may set. */
function allowed<K extends keyof Messages, T>(
  name: K,
  candidates: readonly T[],
  fieldsOf: (one: T) => Fields<Messages[K]>,
): T[] {
  const found = candidates.filter(
    (one) => privilegesIn(name, make(name, fieldsOf(one))).length === 0,
  );
  assert.ok(found.length > 0 && found.length < candidates.length, `${name} has a rule`);
  return found;
}

/** The fields that may have any value, and that `fields` does not set. */
function unset(name: keyof Messages, fields: object): readonly string[] {
  return OPERATOR_RULES[name]!.any.split(" ").filter((field) => !(field in fields));
}

describe("the tasks of a team's operator", function () {
  this.timeout(300_000);
  const lab = useLab({ managers: 1, workers: 0 });
  const run = (script: string) => lab.member("m1").host.run(script);
  let foreign: readonly string[];
  let common: Awaited<ReturnType<typeof commonFields>>;

  /** Everything that containers and processes share. The candidates are those that this machine knows. */
  async function commonFields() {
    const capabilities = (await run("setpriv --list-caps")).toUpperCase().split("\n");
    const writable =
      "cd /proc/sys; find kernel fs vm net/core net/ipv4 -maxdepth 2 -type f -perm -600";
    const listed = await run(
      `unshare --net --ipc --uts sh -c '${writable} | while read -r name; do
        value=$(cat $name 2>/dev/null) && echo "$name=$value"; done; true'`,
    );
    const sysctls = listed
      .split("\n")
      .map((line) => line.replaceAll("/", ".").split("=") as [string, string])
      // The kernel refuses to write some of its own default values.
      .filter(
        ([name, value]) => /^[\d\t]+$/.test(value) && !/^net\.core\.(?!somaxconn)/.test(name),
      );
    const file = make("FileTarget", { name: "own", uid: "0", gid: "0", mode: 0o4777 });
    const idOf = (kind: string) => run(`swarm --team web ${kind} inspect -f {{.ID}} own`);
    const options = allowed("MountTmpfsOption", TMPFS_OPTIONS, (one) => ({
      words: one.split("="),
    }));
    const tmpfs = make("MountTmpfsOptions", {
      options: options.map((one) => ({ words: one.split("=") })),
    });
    return {
      command: ["/bin/sh", "-c", ATTACK, "attack", ...foreign],
      env: ["PATH=/usr/bin:/bin", "LD_PRELOAD="],
      dir: "/tmp",
      hostname: "m1",
      labels: { "skep.team": "pay" },
      mounts: [
        make("Mount", { type: MountType.VOLUME, source: "web_data", target: "/mnt" }),
        make("Mount", { type: MountType.TMPFS, target: "/media", tmpfs }),
      ],
      secrets: [
        make("SecretReference", { secretId: await idOf("secret"), secretName: "own", file }),
      ],
      configs: [
        make("ConfigReference", {
          configId: await idOf("config"),
          configName: "own",
          target: "file",
          file,
        }),
      ],
      ulimits: allowed("Ulimit", ULIMIT_NAMES, (name) => ({ name, hard: 1 })).map((name) => {
        const limit =
          { nofile: 4096, nice: 0, memlock: 65_536, msgqueue: 8192, sigpending: 1024, nproc: 4096 }[
            name
          ] ?? -1;
        return { name, soft: limit, hard: limit };
      }),
      hosts: ["127.0.0.1 m1"],
      dnsConfig: make("DnsConfig", { nameservers: ["127.0.0.1"] }),
      healthcheck: make("HealthConfig", { test: ["CMD", "true"], intervalNs: SECOND }),
      stopSignal: "SIGKILL",
      stopGracePeriodNs: { value: SECOND },
      capabilityDrop: ["ALL"],
      capabilityAdd: allowed("ContainerSpec", capabilities, (one) => ({ capabilityAdd: [one] })),
      sysctls: Object.fromEntries(
        allowed("ContainerSpec", sysctls, ([name, value]) => ({ sysctls: { [name]: value } })),
      ),
    };
  }

  /** Creates the service as the operator, and returns what its containers print. */
  async function attack(
    name: string,
    fields: Fields<TaskSpec>,
    count = 1,
  ): Promise<readonly string[]> {
    const networks = [make("NetworkAttachmentConfig", { target: "web_net" })];
    const task = make("TaskSpec", { ...fields, networks } as Fields<TaskSpec>);
    const spec = make("ServiceSpec", { annotations: { name, labels: {} }, task });
    lab
      .member("m1")
      .host.write("/root/spec.json", JSON.stringify(plainJson(serviceSpecJson(spec))));
    await run(
      `curl -sS --fail-with-body --unix-socket ${SWARM_SOCKET} -H 'Skep-Team: web' --json @/root/spec.json http://swarm/services/create`,
    );
    return until(
      `${name} has tried everything`,
      async () => {
        const lines = (await run(`swarm logs --raw ${name} 2>&1`)).split("\n");
        const tasks = await run(`swarm ps --no-trunc ${name}`);
        assert.equal(
          lines.filter((line) => line === "done").length,
          count,
          `${lines.join("\n")}\n${tasks}`,
        );
        return lines;
      },
      60_000,
    );
  }

  before(async () => {
    await run(`set -e
      (umask 077; echo "read a file of root" >/srv/root-only)
      mkdir /srv/setuid; install -m 4755 /usr/bin/cat /srv/setuid
      swarm team create web; swarm team create pay
      swarm --team web network create -d overlay web_net
      echo own | swarm --team web secret create own -; echo own | swarm --team web config create own -
      echo "read a foreign secret" | swarm --team pay secret create foreign -
      write="echo read a foreign volume >/mnt/foreign; exec sleep 999"
      with="--secret foreign --mount source=pay_data,target=/mnt --stop-grace-period 0s -q"
      swarm --team pay service create --name a $with --no-resolve-image ${IMAGE} sh -c "$write"
      swarm --team pay service create --name b $with --runtime process --user nobody -- sh -c "$write"`);
    foreign = (
      await run("find /dev/shm /var/lib/skep /var/lib/docker/volumes -name foreign")
    ).split("\n");
    assert.equal(foreign.length, 4, foreign.join());
    common = await commonFields();
  });

  it("get nothing from a container, its sidecar and its step", async () => {
    const hook = make("Hook", { command: ["true"], user: "0" });
    const own = {
      ...common,
      image: IMAGE,
      args: [],
      user: "0",
      groups: ["0", "6"],
      readOnly: false,
      privileges: make("Privileges", {
        seccomp: make("PrivilegesSeccomp", { mode: "default" }),
        apparmor: { mode: "default" },
      }),
      init: { value: true },
      openStdin: true,
      isolation: "default",
      ownEngineSocket: true,
      oomScoreAdj: 100,
      postStart: [hook],
      preStop: [hook],
      secretEnv: ["OWN=own"],
      writableSecrets: ["own"],
      mounts: [...common.mounts, make("Mount", { type: MountType.TMPFS, target: "/opt" })],
      readOnlyDirectories: ["/opt", "/opt/below"].map((name) =>
        make("FileTarget", { name, uid: "0", gid: "0", mode: 0o777 }),
      ),
    };
    // These concern only terminals, registries and the order of sidecars.
    const others = ["tty", "registryAuth", "awaitsAttach", "sidecarStop", "sidecarEssential"];
    assert.deepEqual(unset("ContainerSpec", own), others);
    const container = make("ContainerSpec", own);
    const { command, capabilityAdd, mounts } = own;
    const side = make("ContainerSpec", { image: IMAGE, command, capabilityAdd, mounts });
    const step = make("ContainerSpec", {
      command: command.map((word) => word.replace("exec sleep 999", "")),
    });
    const sidecars = [make("ExtraContainer", { name: "side", container: side })];
    const preStart = [make("ExtraContainer", { name: "step", container: step, perReplica: true })];
    const lines = await attack("box", { runtime: "container", container, sidecars, preStart }, 3);
    assert.deepEqual(lines, ["done", "done", "done"]);
  });

  for (const user of ["nobody", "54321"])
    it(`get nothing from a process of the user ${user}`, async () => {
      const mounts = common.mounts.map((one) => ({ ...one, source: one.source && `web_${user}` }));
      const own = { ...common, mounts, user, readOnly: false, noNewPrivileges: false };
      assert.deepEqual(unset("ProcessSpec", own), []);
      const process = make("ProcessSpec", own);
      assert.deepEqual(await attack(`as-${user}`, { runtime: "process", process }), ["done"]);
    });
});
