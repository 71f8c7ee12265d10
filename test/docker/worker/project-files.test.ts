import assert from "node:assert/strict";
import fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { make, type Fields } from "../../../proto/codec.ts";
import { MountType, type ContainerSpec } from "../../../proto/generated.ts";
import type { Runtime, TaskFiles } from "../../../worker/runtime/runtime.ts";
import { pathText } from "../../../lib/byte-paths.ts";
import type { TaskFiles as ContainerFiles } from "../../../worker/runtime/task-access.ts";
import { fileEntry, filesIn, streamOf } from "../../fakes/tar-entries.ts";
import { containerTask, noFiles } from "../../worker/runtime/tasks.ts";
import { linesOf } from "../../worker/runtime/wait.ts";
import { IMAGE } from "../busybox-image.ts";
import { openEngineRuntime } from "../engine-runtime.ts";
import { ENGINE } from "../../lab/image.ts";
import { useEngine } from "../engine.ts";
import { fileVolumeName } from "../../../contract/file-volume.ts";

const { signal } = new AbortController();

/** The content of each secret is its ID. */
const files: TaskFiles = {
  ...noFiles,
  secret: (id) => make("Secret", { spec: make("SecretSpec", { data: Buffer.from(`${id}\n`) }) }),
};

const target = (name: string, mode: number) =>
  make("FileTarget", { name, uid: "1000", gid: "1001", mode });
const secret = (secretId: string, name: string) =>
  make("SecretReference", { secretId, secretName: "app_file", file: target(name, 0o640) });

describe("the files of a project in a container", function () {
  this.timeout(60_000);
  const engine = useEngine();
  let dir: string;
  let runtime: Runtime;
  let number = 0;

  beforeEach(async () => {
    dir = fs.mkdtempSync(join(tmpdir(), "skep-files-"));
    runtime = await openEngineRuntime(engine().host, dir);
  });
  afterEach(async () => {
    await runtime.adopt(new Set(), signal);
    await runtime.close();
    fs.rmSync(dir, { recursive: true });
  });

  async function run(script: string, spec: Fields<ContainerSpec>) {
    const command = ["sh", "-c", `exec 2>&1; ${script}`];
    const task = containerTask(`t${++number}`, { image: IMAGE, command, ...spec });
    const controller = runtime.controller(task, files);
    await controller.prepare(signal);
    await controller.start(signal);
    await controller.wait(signal);
    const lines = (await linesOf(controller)).map((line) => line.replace("stdout ", ""));
    const changed = (await controller.facts(signal))?.imageVolumes ?? [];
    await controller.remove(signal);
    return { lines, changed };
  }

  it("makes a volume of a secret that is written to, which other content does not replace", async () => {
    const using = (id: string) => ({
      secrets: [secret(id, "/a")],
      writableSecrets: ["/a"],
      user: "1000",
    });
    assert.deepEqual(await run("cat /a", using("zero")), { lines: ["zero"], changed: [] });
    const changed = [fileVolumeName("web", "app_file")];
    assert.deepEqual(await run("echo more >>/a; stat -c '%u:%g %a' /a", using("one")), {
      lines: ["1000:1001 640"],
      changed,
    });
    assert.deepEqual(await run("cat /a", using("one")), {
      lines: ["one", "more"],
      changed,
    });
    // The file becomes a volume while the container sleeps.
    const late = { ...using("one"), secrets: [{ ...secret("one", "/a"), secretName: "app_late" }] };
    await run("echo early >>/a; sleep 7; echo late >>/a", late);
    assert.deepEqual((await run("cat /a", late)).lines, ["one", "early", "late"]);
    assert.deepEqual(await run("cat /a", using("two")), { lines: ["one", "more"], changed });
  });

  /** Runs `use` on the files of a container with the read-only directory `/c`. */
  async function besideDirectory(
    spec: Fields<ContainerSpec>,
    use: (task: ContainerFiles) => Promise<void>,
  ): Promise<void> {
    const task = containerTask(`t${++number}`, {
      image: IMAGE,
      command: ["sleep", "600"],
      stopSignal: "SIGKILL",
      readOnlyDirectories: [target("/c", 0o755)],
      mounts: [make("Mount", { type: MountType.TMPFS, target: "/c" })],
      ...spec,
    });
    const controller = runtime.controller(task, files);
    await controller.prepare(signal);
    await controller.start(signal);
    await use((await controller.taskAccess().files?.(signal)) ?? assert.fail());
    await controller.remove(signal);
  }

  it("copies files beside a read-only directory, also with names that are not UTF-8", async () => {
    const odd = pathText(Buffer.from("men\xfc", "latin1"));
    await besideDirectory({ secrets: [secret("a", `/c/${odd}/${odd}`)] }, async (task) => {
      assert.equal((await task.stat(`/c/${odd}`)).Type, "directory");
      assert.equal((await filesIn(await buffer(await task.read("/c"))))[`c/${odd}/${odd}`], "a\n");
      await task.write("/tmp", streamOf([fileEntry(odd, "b")]), false);
      assert.deepEqual(await filesIn(await buffer(await task.read(`/tmp/${odd}`))), { [odd]: "b" });
      await assert.rejects(task.write("/c", streamOf([fileEntry("x", "")]), false), /read-only/);
    });
  });

  it("gives the engine's reason if it cannot look at a path", async () => {
    await besideDirectory({ secrets: [secret("a", "/c/a")] }, (task) =>
      assert.rejects(task.stat("/c/a/below"), /not a directory/),
    );
  });

  it("makes a directory read-only, with its modes and the mounts inside it", async () => {
    const data = { type: MountType.VOLUME, source: "data", target: "/c/new/data" };
    await run("echo row >/c/new/data/rows", { mounts: [make("Mount", data)] });
    const volume = make("MountVolumeOptions", { subpath: "rows", noCopy: true });
    // Engines before 26.0 cannot mount one file of a volume, and Skep refuses that there.
    const file = ENGINE === "20.10" ? [] : [make("Mount", { ...data, target: "/c/rows", volume })];
    const { lines } = await run(
      "stat -c '%n %u:%g %a' /c /c/empty /c/sub/a; touch /c/x /c/empty/x /c/sub/a /c/tmp/x; " +
        `echo more >>${file[0]?.target ?? "/c/new/data/rows"}; ` +
        "echo own >/c/own; cat /c/new/data/rows /c/sub/a /c/own",
      {
        dir: "/c/work",
        secrets: [secret("a", "/c/sub/a"), secret("b", "/c/own")],
        writableSecrets: ["/c/own"],
        readOnlyDirectories: [target("/c", 0o750), target("/c/empty", 0o700)],
        mounts: [
          make("Mount", { type: MountType.TMPFS, target: "/c" }),
          make("Mount", { type: MountType.TMPFS, target: "/c/tmp" }),
          make("Mount", data),
          ...file,
        ],
      },
    );
    assert.deepEqual(lines, [
      "/c 1000:1001 750",
      "/c/empty 1000:1001 700",
      "/c/sub/a 1000:1001 640",
      ...["/c/x", "/c/empty/x", "/c/sub/a"].map((path) => `touch: ${path}: Read-only file system`),
      "row",
      "more",
      "a",
      "own",
    ]);
  });
});
