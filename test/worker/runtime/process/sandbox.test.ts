import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import {
  chmodSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { imageVolumeAt } from "../../../../contract/image-volume-at.ts";
import { systemClock } from "../../../../lib/clock.ts";
import { silentLog } from "../../../../lib/log.ts";
import { make, type Fields } from "../../../../proto/codec.ts";
import {
  ImageVolumeUse,
  MountType,
  TaskState,
  type Mount,
  type ProcessSpec,
  type Task,
} from "../../../../proto/generated.ts";
import { openCgroups } from "../../../../worker/runtime/process/cgroups.ts";
import { openProcessRuntime } from "../../../../worker/runtime/process/process-runtime.ts";
import { sandboxRefusal } from "../../../../worker/runtime/process/sandbox.ts";
import { Volumes } from "../../../../worker/runtime/process/volumes.ts";
import type {
  Runtime,
  TaskController,
  TaskFacts,
  TaskFiles,
} from "../../../../worker/runtime/runtime.ts";
import { noFiles, processTask } from "../tasks.ts";
import { eventually, linesOf } from "../wait.ts";
import { skipWhere } from "../../../skip-where.ts";

const NODE = { nodeId: "node1", hostname: "host-a", architecture: "x86_64", os: "linux" };
const signal = new AbortController().signal;
const NO_SOURCE = make("Mount", { type: MountType.VOLUME, target: "/data" });
const ANONYMOUS = { imageVolumeUse: ImageVolumeUse.ANONYMOUS };

/** Creates a root file system with a shell and its libraries, copied from this host. */
function makeImage(dir: string): void {
  for (const path of ["bin", "etc", "proc", "data"])
    mkdirSync(join(dir, path), { recursive: true });
  for (const program of ["/bin/sh", "/usr/bin/cat", "/usr/bin/id", "/usr/bin/ls", "/usr/bin/touch"])
    copyProgram(program, dir);
  writeFileSync(join(dir, "etc/passwd"), "root:x:0:0::/:/bin/sh\nguest:x:77:78::/:/bin/sh\n");
  writeFileSync(join(dir, "etc/group"), "root:x:0:\nguests:x:78:\nfriends:x:79:guest\n");
  writeFileSync(join(dir, "data/seed"), "seed\n");
  // This symlink escapes the image unless it is resolved inside it.
  symlinkSync("/etc", join(dir, "out"));
}

function copyProgram(program: string, dir: string): void {
  const env = { LD_TRACE_LOADED_OBJECTS: "1" };
  const listed = execFileSync(program, [], { env, encoding: "utf8" });
  const libraries = [...listed.matchAll(/(\/\S+) \(0x/g)].map((match) => match[1] ?? "");
  execFileSync("cp", ["--parents", "--dereference", ...libraries, dir]);
  execFileSync("cp", ["--dereference", program, join(dir, "bin")]);
}

describe("a process in a sandbox", () => {
  let dir: string;
  let runtime: Runtime;
  let template: string;
  let image: string;
  const started: TaskController[] = [];
  let number = 0;

  before(async function () {
    template = await mkdtemp(join(tmpdir(), "skep-sandbox-image-"));
    // Without root, tasks follow the rules of plain processes, which have their own tests.
    skipWhere(this, sandboxRefusal());
    makeImage(join(template, "image"));
  });

  after(() => rm(template, { recursive: true }));

  beforeEach(async () => {
    dir = await mkdtemp(join(tmpdir(), "skep-sandbox-"));
    image = join(dir, "image");
    execFileSync("cp", ["--archive", join(template, "image"), image]);
    runtime = await openProcessRuntime(
      { dir: join(dir, "state"), node: NODE, cdiDirs: [join(dir, "cdi")] },
      { clock: systemClock, log: silentLog },
    );
    await runtime.adopt(new Set(), signal);
  });

  afterEach(async () => {
    for (const controller of started.splice(0)) await controller.remove(signal);
    await runtime?.close();
    if (dir) await rm(dir, { recursive: true });
  });

  async function start(
    script: string,
    spec: Fields<ProcessSpec> = {},
    fields: Fields<Task> = {},
    files: TaskFiles = noFiles,
  ): Promise<TaskController> {
    const made = processTask(`t${++number}`, { command: ["sh", "-c", script], ...spec }, fields);
    const controller = runtime.controller(made, files);
    started.push(controller);
    await controller.prepare(signal);
    await controller.start(signal);
    return controller;
  }

  async function run(...args: Parameters<typeof start>): Promise<readonly string[]> {
    const controller = await start(...args);
    await controller.wait(signal);
    return (await linesOf(controller, { follow: true })).toSorted();
  }

  async function startLimited(
    script: string,
    limits: Parameters<typeof make<"Resources">>[1],
  ): Promise<TaskController> {
    const spec = make("TaskSpec", {
      runtime: "process",
      process: make("ProcessSpec", { command: ["sh", "-c", script] }),
      resources: make("ResourceRequirements", { limits: make("Resources", limits) }),
    });
    return start(script, {}, { spec });
  }

  it("is advertised in the node's labels", async () => {
    const { labels } = await runtime.describe(signal);
    assert.equal(labels["skep.process.isolation"], "namespaces");
    assert.match(labels["skep.process.limits"] ?? "", /^cgroup-v[12]$|^none$/);
  });

  it("sees its own processes only, and none of them outlives it", async () => {
    assert.deepEqual(await run("cd /proc; ls -d [0-9] [0-9][0-9]* 2>/dev/null | head -1"), [
      "stdout 1",
    ]);
  });

  it("has a host name of its own", async () => {
    const before = readFileSync("/proc/sys/kernel/hostname", "utf8");
    assert.deepEqual(await run("hostname", { hostname: "box-{{.Task.Slot}}" }), ["stdout box-3"]);
    assert.equal(readFileSync("/proc/sys/kernel/hostname", "utf8"), before);
  });

  for (const place of ["the node's files", "a root of its own"])
    it(`gets its own hosts and DNS servers in ${place}, invisible to others`, async () => {
      const before = ["/etc/hosts", "/etc/resolv.conf"].map((path) => readFileSync(path, "utf8"));
      const lines = await run(
        "echo begins; cat /etc/hosts /etc/resolv.conf; echo more >>/etc/hosts",
        {
          rootFs: place === "a root of its own" ? image : "",
          hosts: ["10.1.2.3 database"],
          dnsConfig: make("DnsConfig", { nameservers: ["10.9.9.9"], search: ["skep.example"] }),
        },
      );
      for (const line of ["10.1.2.3\tdatabase", "nameserver 10.9.9.9", "search skep.example"])
        assert.ok(lines.includes(`stdout ${line}`), `${line} in ${lines.join("\n")}`);
      const after = ["/etc/hosts", "/etc/resolv.conf"].map((path) => readFileSync(path, "utf8"));
      assert.deepEqual(after, before);
    });

  it("uses a directory as its root, and its changes stay private", async () => {
    const spec = { rootFs: image };
    const lines = await run("ls /; touch /new; ls /out/passwd", spec);
    for (const name of ["data", "dev", "/out/passwd"]) assert.ok(lines.includes(`stdout ${name}`));
    assert.equal(lines.includes("stdout home"), false);
    assert.equal(existsSync(join(image, "new")), false);
    assert.deepEqual(await run("ls /new 2>/dev/null; echo $?", spec), ["stdout 2"]);
  });

  it("uses a tar file as its root, unpacked once", async () => {
    const tar = join(dir, "image.tar");
    execFileSync("tar", ["-C", image, "-cf", tar, "."]);
    const spec = { rootFs: tar };
    assert.deepEqual(await run("cat /data/seed", spec), ["stdout seed"]);
    assert.deepEqual(await run("cat /data/seed", spec), ["stdout seed"]);
    assert.equal(readdirSync(join(dir, "state/images")).length, 1);
    for (const controller of started.splice(0)) await controller.remove(signal);
    await runtime.adopt(new Set(), signal);
    assert.equal(readdirSync(join(dir, "state/images")).length, 0);
  });

  it("sees no host files in its root, and cannot change the machine", async () => {
    const script = "ls -A /dev/.host; ls /dev/vda /dev/sda /home; echo 1 > /proc/sys/vm/swappiness";
    const lines = await run(`(${script}) 2>/dev/null; echo $?`, { rootFs: image });
    assert.deepEqual(lines, ["stdout 2"]);
  });

  it("cannot write to a read-only root, but can write to its mounts", async () => {
    const mounts = [make("Mount", { type: MountType.TMPFS, target: "/fresh/dir" })];
    const script = "touch /x 2>/dev/null; echo $?; touch /fresh/dir/x; echo $?";
    assert.deepEqual(await run(script, { rootFs: image, readOnly: true, mounts }), [
      "stdout 0",
      "stdout 1",
    ]);
    await assert.rejects(start("true", { readOnly: true }), /needs a root file system/);
  });

  it("runs as a user defined in its root, with that user's groups and the requested ones", async () => {
    const spec = { rootFs: image, user: "guest", groups: ["80"] };
    assert.deepEqual(await run("id -u; id -g; id -G", spec), [
      "stdout 77",
      "stdout 78",
      "stdout 78 79 80",
    ]);
    await assert.rejects(start("true", { rootFs: image, user: "daemon" }), /unable to find user/);
  });

  it("has only the requested capabilities", async () => {
    const script =
      "while read -r a b; do case $a in CapEff:|NoNewPrivs:) echo $a $b;; esac; done < /proc/self/status";
    assert.deepEqual(await run(script), [
      "stdout CapEff: 00000000a80425fb",
      "stdout NoNewPrivs: 0",
    ]);
    const spec = { capabilityDrop: ["ALL"], capabilityAdd: ["CAP_CHOWN"], noNewPrivileges: true };
    assert.deepEqual(await run(script, spec), [
      "stdout CapEff: 0000000000000001",
      "stdout NoNewPrivs: 1",
    ]);
  });

  it("has its ulimits, and sysctls of its own namespaces", async () => {
    const before = readFileSync("/proc/sys/kernel/msgmax", "utf8");
    const spec = {
      ulimits: [make("Ulimit", { name: "nofile", soft: 100, hard: 200 })],
      sysctls: { "kernel.msgmax": "1234" },
    };
    const script = "ulimit -n; ulimit -H -n; cat /proc/sys/kernel/msgmax";
    assert.deepEqual(await run(script, spec), ["stdout 100", "stdout 1234", "stdout 200"]);
    assert.equal(readFileSync("/proc/sys/kernel/msgmax", "utf8"), before);
  });

  it("gets its own loopback-only network namespace when it is on a network", async () => {
    const networks = [make("NetworkAttachmentConfig", { target: "net1" })];
    const process = make("ProcessSpec", { command: ["sleep", "1000"] });
    const spec = make("TaskSpec", { runtime: "process", process, networks });
    const controller = await start("", {}, { spec });
    const path = join(dir, "state", "networks", `t${number}`);
    assert.match(
      execFileSync("/usr/bin/nsenter", [`--net=${path}`, "ip", "-o", "link"], { encoding: "utf8" }),
      /^1: lo: <LOOPBACK,UP,LOWER_UP>.*\n$/,
    );
    await controller.remove(signal);
    started.splice(0);
    assert.equal(existsSync(path), false);
    await start("true");
    assert.deepEqual(readdirSync(dirname(path)), []);
  });

  it("keeps a named volume for the next task, initialised from the root's content", async () => {
    const mount = (fields: Fields<Mount>) => [
      make("Mount", { type: MountType.VOLUME, source: "data-{{.Task.Slot}}", ...fields }),
    ];
    const first = { rootFs: image, mounts: mount({ target: "/data" }) };
    assert.deepEqual(await run("cat /data/seed; echo more > /data/more", first), ["stdout seed"]);
    const second = { rootFs: image, mounts: mount({ target: "/out/other", readOnly: true }) };
    const script = "cat /etc/other/more; touch /etc/other/x 2>/dev/null; echo $?";
    assert.deepEqual(await run(script, second), ["stdout 1", "stdout more"]);
    assert.equal(existsSync(join(dir, "state/volumes/data-3/_data/more")), true);
  });

  it("keeps a mount without a source for the replica's next task, and reports its first file", async () => {
    const volume = make("MountVolumeOptions", { noCopy: true });
    const spec = { mounts: [{ ...NO_SOURCE, target: join(image, "data"), volume }] };
    const name = imageVolumeAt("web.3", "", join(image, "data"));
    const script = `until [ -e ${dir}/go ]; do sleep 0.05; done; echo row >${image}/data/x; sleep 60`;
    const first = await start(script, spec);
    let facts: TaskFacts | undefined;
    const ended = first.wait(signal, undefined, (now) => Promise.resolve(void (facts = now)));
    await eventually(() => facts !== undefined);
    assert.deepEqual([facts?.imageVolumes, facts?.filledImageVolumes], [[name], []]);
    writeFileSync(join(dir, "go"), "");
    await eventually(() => facts?.filledImageVolumes?.[0] === name);
    const kept = { imageVolumeUse: ImageVolumeUse.KEPT };
    await assert.rejects(start("true", spec, kept), { code: "unavailable" });
    await first.shutdown(signal, 0);
    await ended;
    await first.remove(signal);
    assert.deepEqual(await run(`cat ${image}/data/x`, spec), ["stdout row"]);
    assert.deepEqual(await run(`ls ${image}/data`, spec, { slot: 4 }), []);
  });

  for (const survivor of ["new", "old"])
    it(`starts beside its predecessor under a leader of 0.6.0, and keeps the files of the ${survivor} task if that stops last`, async () => {
      const spec = { mounts: [{ ...NO_SOURCE, target: join(image, "data") }] };
      const write = async (word: string): Promise<TaskController> => {
        const task = await start(
          `echo ${word} >${image}/data/x; touch ${dir}/${word}; sleep 60`,
          spec,
        );
        await eventually(() => existsSync(join(dir, word)));
        return task;
      };
      const tasks = [await write("old"), await write("new")];
      const [listed] = await new Volumes(join(dir, "state/volumes")).list("");
      assert.equal(readFileSync(`${listed?.source}/x`, "utf8"), "new\n", "what a backup reads");
      // A restarted swarmd must know as much.
      tasks[1] = runtime.controller(processTask(`t${number}`, spec), noFiles);
      started.splice(0);
      for (const task of survivor === "new" ? tasks : tasks.toReversed())
        await task.remove(signal, 0);
      assert.deepEqual(await run(`cat ${image}/data/x`, spec), [`stdout ${survivor}`]);
    });

  it("gives a name to the anonymous volume of a task that is running already", async () => {
    const spec = { mounts: [{ ...NO_SOURCE, target: join(image, "data") }] };
    const file = join(image, "data/x");
    const script = `echo a >${file}; until [ -e ${dir}/go ]; do sleep 0.05; done; echo b >>${file}`;
    await start(script, spec, ANONYMOUS);
    const status = make("TaskStatus", { state: TaskState.RUNNING });
    await eventually(() => existsSync(join(dir, `state/roots/t${number}/volumes/0/_data/x`)));
    const adopted = runtime.controller(processTask(`t${number}`, spec, { status }), noFiles);
    assert.equal((await adopted.facts(signal))?.filledImageVolumes?.length, 1);
    writeFileSync(join(dir, "go"), "");
    await adopted.wait(signal);
    await adopted.remove(signal);
    assert.deepEqual(await run(`cat ${file}`, spec), ["stdout a", "stdout b"]);
  });

  it("does not give a team the files that another has kept under the replica's name", async () => {
    const spec = { rootFs: image, mounts: [NO_SOURCE] };
    const of = (team: string) => ({ volumeAccess: make("VolumeAccess", { team, teamId: team }) });
    await run("echo x >/data/x", spec, of("red"));
    await assert.rejects(run("cat /data/x", spec, of("blue")), { code: "denied" });
    assert.deepEqual(await run("cat /data/x", spec, of("red")), ["stdout x"]);
  });

  it("removes an anonymous volume with the task, if the leader says so", async () => {
    const spec = { rootFs: image, mounts: [NO_SOURCE] };
    const controller = await start("echo x > /data/x", spec, ANONYMOUS);
    await controller.wait(signal);
    assert.equal(existsSync(join(dir, `state/roots/t${number}/volumes/0/_data/x`)), true);
    await controller.remove(signal);
    started.splice(0);
    assert.deepEqual(readdirSync(join(dir, "state/roots")), []);
  });

  it("initialises named and anonymous volumes from the root's content, unless nocopy is set", async () => {
    const volumes = [
      { target: "/data" },
      { target: "/data", source: "filled" },
      { target: "/data", volume: make("MountVolumeOptions", { noCopy: true }) },
      { target: "/data", source: "empty", volume: make("MountVolumeOptions", { noCopy: true }) },
    ];
    const found: (readonly string[])[] = [];
    for (const fields of volumes) {
      const mounts = [make("Mount", { type: MountType.VOLUME, ...fields })];
      found.push(await run("ls /data", { rootFs: image, mounts }, ANONYMOUS));
    }
    assert.deepEqual(found, [["stdout seed"], ["stdout seed"], [], []]);
  });

  it("creates named and anonymous volumes with labels and options, templates expanded", async () => {
    const options = make("MountVolumeOptions", {
      labels: { of: "{{.Service.Name}}" },
      driver: make("Driver", {
        name: "local",
        options: { type: "tmpfs", device: "tmpfs", o: "size={{.Task.Slot}}m,mode=0750" },
      }),
    });
    const script = "ls -ld /data; cat /proc/self/mounts";
    for (const source of ["sized", ""]) {
      const mount = { type: MountType.VOLUME, source, target: "/data", volume: options };
      const lines = await run(script, { rootFs: image, mounts: [make("Mount", mount)] });
      assert.ok(
        lines.some((line) => /^stdout tmpfs \/data tmpfs .*size=3072k,mode=750/.test(line)),
        lines.join("\n"),
      );
    }
    const record = readFileSync(join(dir, "state/volumes/sized/volume.json"), "utf8");
    assert.deepEqual(JSON.parse(record).labels, { of: "web" });
    const part = make("MountVolumeOptions", { subpath: "x" });
    const mount = { type: MountType.VOLUME, source: "sized", target: "/data", volume: part };
    await assert.rejects(run("true", { rootFs: image, mounts: [make("Mount", mount)] }), {
      code: "unimplemented",
    });
  });

  it("mounts a volume subpath, and nothing outside it", async () => {
    const mount = (subpath: string) => ({
      rootFs: image,
      mounts: [
        make("Mount", {
          type: MountType.VOLUME,
          source: "parts",
          target: "/data",
          volume: make("MountVolumeOptions", { subpath, noCopy: true }),
        }),
      ],
    });
    const data = join(dir, "state/volumes/parts/_data");
    await run("true", mount(""));
    mkdirSync(join(data, "a/etc"), { recursive: true });
    writeFileSync(join(data, "a/file"), "part\n");
    for (const [name, target] of [
      ["up", "../../../.."],
      ["away", "/etc"],
      ["near", "a"],
    ] as const)
      symlinkSync(target, join(data, name));
    assert.deepEqual(await run("cat /data/file", mount("a")), ["stdout part"]);
    assert.deepEqual(await run("cat /data/file", mount("near")), ["stdout part"]);
    assert.deepEqual(await run("ls /data", mount("up")), [
      "stdout a",
      "stdout away",
      "stdout near",
      "stdout up",
    ]);
    for (const outside of ["away", "none", "../../x"])
      await assert.rejects(run("true", mount(outside)), /volume parts has no directory/);
  });

  it("finds a cluster volume where the node has published it, read-only if asked", async () => {
    const published = join(dir, "published");
    mkdirSync(published);
    writeFileSync(join(published, "file"), "of the volume\n");
    const volumes = [{ id: "v1", source: "data", target: "/data" }];
    const mount = { type: MountType.CLUSTER, source: "data", target: "/data", readOnly: true };
    const spec = { rootFs: image, mounts: [make("Mount", mount)] };
    const early = runtime.controller(processTask("early", spec, { volumes }), noFiles);
    await assert.rejects(early.prepare(signal), { code: "unavailable" });
    const files = { ...noFiles, volume: (id: string) => (id === "v1" ? published : "") };
    const script = "cat /data/file; touch /data/x 2>/dev/null; echo $?";
    const lines = await run(script, spec, { volumes }, files);
    assert.deepEqual(lines, ["stdout 1", "stdout of the volume"]);
  });

  const refused = [
    ["a relative target", { type: MountType.TMPFS, target: "x" }, /not an absolute path/],
    ["a bind of a name", { source: "x", target: "/x" }, /must be an absolute path/],
    ["a volume of a path", { type: MountType.VOLUME, source: "/x", target: "/x" }, /its name/],
    ["a tmpfs with a source", { type: MountType.TMPFS, source: "x", target: "/x" }, /no source/],
    ["a source that is not there", { source: "/no/such", target: "/tmp" }, /does not exist/],
    [
      "a target that is not there",
      { source: "/tmp", target: "/no/such" },
      /does not exist on this/,
    ],
  ] as const;
  for (const [what, fields, text] of refused)
    it(`is rejected for a mount with ${what}`, async () => {
      const spec = { command: ["true"], mounts: [make("Mount", fields)] };
      const controller = runtime.controller(processTask("t", spec), noFiles);
      await assert.rejects(controller.prepare(signal), text);
      await controller.remove(signal);
    });

  it("does not start when it cannot be set up, and says why", async () => {
    const volume = make("MountVolumeOptions", {
      driver: make("Driver", { name: "local", options: { type: "nosuchfs", device: "x" } }),
    });
    const mounts = [make("Mount", { type: MountType.VOLUME, source: "v", target: "/tmp", volume })];
    await assert.rejects(
      start("true", { mounts }),
      /starting the process failed: mount: .*nosuchfs/,
    );
  });

  it("gets the CDI configuration of devices requested by name or assigned as GPUs by id", async () => {
    const library = join(dir, "library");
    writeFileSync(library, "of the driver\n");
    mkdirSync(join(dir, "cdi"));
    const gpu = (name: string) => ({
      name,
      containerEdits: {
        env: [`GPU_${name.replaceAll("-", "_")}=here`],
        deviceNodes: [{ path: `/dev/gpu-${name}`, hostPath: "/dev/zero" }],
      },
    });
    const spec = {
      cdiVersion: "0.6.0",
      kind: "nvidia.com/gpu",
      containerEdits: {
        mounts: [{ hostPath: library, containerPath: "/lib/driver", options: ["ro"] }],
      },
      devices: [gpu("0"), gpu("GPU-7f-1"), gpu("GPU-7f-2")],
    };
    writeFileSync(join(dir, "cdi", "nvidia.json"), JSON.stringify(spec));
    const named = (value: string) =>
      make("GenericResource", { resource: "named", named: { kind: "NVIDIA-GPU", value } });
    const lines = await run(
      "for it in /dev/gpu-*; do echo $it; done; cat /lib/driver; " +
        "echo $GPU_0 $GPU_GPU_7f_1 $GPU_GPU_7f_2 $DOCKER_RESOURCE_NVIDIA_GPU",
      { rootFs: image, devices: ["nvidia.com/gpu=0"] },
      { assignedGenericResources: [named("GPU-7f-1"), named("GPU-unknown")] },
    );
    assert.deepEqual(lines, [
      "stdout /dev/gpu-0",
      "stdout /dev/gpu-GPU-7f-1",
      "stdout here here GPU-7f-1,GPU-unknown",
      "stdout of the driver",
    ]);
  });

  it("finds secrets and configs where a container would", async () => {
    const data = (text: string) => ({ data: Buffer.from(text) });
    const files: TaskFiles = {
      ...noFiles,
      secret: (id) => make("Secret", { id, spec: make("SecretSpec", data("secret\n")) }),
      config: (id) => make("Config", { id, spec: make("ConfigSpec", data("config\n")) }),
    };
    const file = (name: string) => make("FileTarget", { name, uid: "0", gid: "0", mode: 0o440 });
    const secrets = [make("SecretReference", { secretId: "s", file: file("a") })];
    const configs = [
      make("ConfigReference", { configId: "c", target: "file", file: file("/etc/app/b") }),
    ];
    const script = "cat /run/secrets/a /etc/app/b; touch /run/secrets/a 2>/dev/null || echo kept";
    assert.deepEqual(await run(script, { rootFs: image, secrets, configs }, {}, files), [
      "stdout config",
      "stdout kept",
      "stdout secret",
    ]);
    assert.deepEqual(await run("cat /run/secrets/a", { secrets }, {}, files), ["stdout secret"]);
  });

  describe("that is confined", () => {
    const confinement = (...accounts: string[]) => ({ confinement: { accounts } });
    const STATUS = "id -G; grep NoNewPrivs /proc/self/status";
    const volumeAt = (target: string) =>
      make("Mount", { type: MountType.VOLUME, source: "own", target });

    it("gains no privileges as nobody, as a number, or with a granted account", async () => {
      const nobody = ["stdout 65534", "stdout NoNewPrivs:\t1"];
      for (const user of ["nobody", "65534", "54321"])
        assert.deepEqual(await run(STATUS, { user }, confinement()), nobody);
      assert.deepEqual(await run(STATUS, { user: "1" }, confinement("daemon")), [
        "stdout 1",
        "stdout NoNewPrivs:\t1",
      ]);
    });

    it("gets no other account, however that is written", async () => {
      for (const user of ["daemon", "1", "001"])
        await assert.rejects(run("id", { user }, confinement("bin")), /the account daemon/);
    });

    it("runs an operator's command in an admin's process only if it could be confined itself", async () => {
      const controller = await start("sleep 60", { user: "1" });
      const command = { command: ["id"], env: [], user: "", dir: "", stdin: false, terminal: null };
      await assert.rejects(
        controller.taskAccess().exec({ ...command, ...confinement() }, signal),
        /the account daemon/,
      );
      await controller.shutdown(signal);
    });

    it("can write to its new volume", async () => {
      const spec = { user: "54321", mounts: [volumeAt("/mnt")] };
      assert.deepEqual(await run("touch /mnt/a && ls /mnt", spec, confinement()), ["stdout a"]);
    });

    it("cannot mount a part of a volume, which another task could replace by a link", async () => {
      const mounts = [
        { ...volumeAt("/mnt"), volume: make("MountVolumeOptions", { subpath: "a" }) },
      ];
      await assert.rejects(run("true", { user: "nobody", mounts }, confinement()), /whole volumes/);
    });

    it("keeps the bind mounts and groups that an admin has added", async () => {
      const mounts = [make("Mount", { type: MountType.BIND, source: image, target: "/usr/local" })];
      const spec = { user: "nobody", groups: ["7"], mounts };
      assert.deepEqual(await run("id -G; cat /usr/local/data/seed", spec, confinement()), [
        "stdout 65534 7",
        "stdout seed",
      ]);
    });

    it("cannot mount over what root runs for it, or lead a mount there", async () => {
      chmodSync(dir, 0o777);
      symlinkSync("/usr/bin", join(dir, "link"));
      mkdirSync(join(dir, "open"));
      const places = [
        "/etc",
        "/bin",
        "/usr/lib",
        "/var",
        "/var/run",
        "/mnt/../etc",
        "/missing",
        dir,
      ];
      const cases = [
        ...[...places, join(dir, "link"), join(dir, "open")].map((target) => [target]),
        ["/mnt", "/mnt"],
      ];
      for (const targets of cases)
        await assert.rejects(
          run("true", { user: "nobody", mounts: targets.map(volumeAt) }, confinement()),
          /may not mount anything at/,
          targets.join(),
        );
    });
  });

  it("cannot read the secrets and configs of another task of the same user", async () => {
    const data = { data: Buffer.from("private\n") };
    const files: TaskFiles = {
      ...noFiles,
      secret: (id) => make("Secret", { id, spec: make("SecretSpec", data) }),
      config: (id) => make("Config", { id, spec: make("ConfigSpec", data) }),
    };
    const file = make("FileTarget", { name: "a" });
    const spec = {
      user: "nobody",
      secrets: [make("SecretReference", { secretId: "s", file })],
      configs: [make("ConfigReference", { configId: "c", target: "file", file })],
    };
    const script = 'cat /run/secrets/a "$SKEP_CONFIGS_DIR/a"; dirname "$SKEP_CONFIGS_DIR"';
    const [own = "", ...read] = await run(script, spec, {}, files);
    assert.deepEqual(read, ["stdout private", "stdout private"]);
    const path = own.slice("stdout ".length);
    assert.ok(existsSync(`${path}/own/secrets/a`));
    const look = `cat ${path}/secrets/a ${path}/own/secrets/a ${path}/own/configs/a 2>/dev/null || echo hidden`;
    assert.deepEqual(await run(look, { user: "nobody" }), ["stdout hidden"]);
  });

  it("has an environment that no privileged program has read", async () => {
    const env = ["LD_PRELOAD=/no/such.so", "TEXT=a 'b'\n$c"];
    const lines = await run('echo "$TEXT|$LD_PRELOAD"', { env });
    assert.deepEqual(
      lines.filter((line) => line.startsWith("stdout")),
      ["stdout $c|/no/such.so", "stdout a 'b'"],
    );
    // Only the task's own program saw the variable: the shells and tools before it run as root.
    assert.ok(lines.filter((line) => line.includes("LD_PRELOAD cannot")).length <= 1, lines.join());
  });

  it("runs its health check inside the sandbox, as the task's user", async () => {
    const healthcheck = make("HealthConfig", {
      test: ["CMD-SHELL", "test $(id -u) = 77 && cat /proc/1/comm && touch /tmp/checked"],
      intervalNs: 20e6,
    });
    const controller = await start("sleep 1000 || while :; do cat /data/seed; done", {
      rootFs: image,
      user: "guest",
      healthcheck,
    });
    await controller.shutdown(signal);
  });

  describe("with limits", () => {
    before(function () {
      skipWhere(this, openCgroups({ name: "probe" }) ? "" : "no control groups can be made here");
    });

    it("is OOM-killed when it exceeds its memory limit, and reports that", async () => {
      const controller = await startLimited("tail /dev/zero; exit 9", { memoryBytes: 16 << 20 });
      assert.deepEqual(await controller.wait(signal), { code: 9, error: "out of memory" });
    });

    it("reports the limit of its control group, although its first process is not in it", async () => {
      const controller = await startLimited("sleep 60", { memoryBytes: 64 << 20 });
      await eventually(async () => {
        return (await controller.taskAccess().usage(signal)).memoryLimitBytes === 64 << 20;
      });
    });

    it("cannot have more processes than its limit", async () => {
      const script = "for i in 1 2 3 4 5; do sleep 0.2 & done; wait";
      const controller = await startLimited(script, { pids: 3 });
      assert.notEqual((await controller.wait(signal)).code, 0);
      assert.match((await linesOf(controller)).join(), /[Cc]annot fork/);
    });

    it("leaves no control group behind", async () => {
      const controller = await startLimited("cat /proc/self/cgroup", { nanoCpus: 5e8 });
      await controller.wait(signal);
      const line = (await linesOf(controller, { follow: true })).find((x) => x.includes("/skep/"));
      const [, path = ""] = /:(\/skep\/.*)$/.exec(line ?? "") ?? [];
      const left = (): boolean =>
        ["cpu", "."].some((name) => existsSync(join("/sys/fs/cgroup", name, path)));
      assert.equal(left(), true);
      await eventually(async () => {
        await controller.remove(signal).catch(() => {});
        return !left();
      });
      started.splice(0);
    });
  });
});
