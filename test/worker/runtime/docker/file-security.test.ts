import assert from "node:assert/strict";
import fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type Docker from "dockerode";
import { Limit } from "../../../../lib/limit.ts";
import { taskScope } from "../../../../model/task-scope.ts";
import { make } from "../../../../proto/codec.ts";
import { DockerController } from "../../../../worker/runtime/docker/docker-controller.ts";
import type { DockerModules } from "../../../../worker/runtime/docker/docker-modules.ts";
import { TaskFileDir } from "../../../../worker/runtime/task-files.ts";
import { skipWhere } from "../../../skip-where.ts";
import { withEnv } from "../../../with-env.ts";
import { noFiles } from "../tasks.ts";

const LABEL = "system_u:object_r:container_file_t:s0:c1,c2";
const file = make("FileTarget", { name: "key", uid: "70", gid: "71", mode: 0o400 });
const secrets = [make("SecretReference", { secretId: "s1", file })];
const container = make("ContainerSpec", { image: "app", secrets });
const task = make("Task", {
  id: "t1",
  spec: make("TaskSpec", { runtime: "container", container }),
});
const node = { nodeId: "n1", hostname: "a", architecture: "x86_64", os: "linux" };
const { signal } = new AbortController();

describe("a container's secret", () => {
  let dir: string;
  let warnings: string[];
  const secret = (): string => join(dir, "files/t1/secrets/key");

  /** Prepares the task on an engine with this `info`; `chcon` is the script of that program. */
  async function prepare(info: object, chcon = `echo "$@" >${dir}/labelled`): Promise<void> {
    fs.writeFileSync(join(dir, "chcon"), `#!/bin/sh\n${chcon}\n`, { mode: 0o755 });
    const docker = {
      info: () => Promise.resolve(info),
      createContainer: () => Promise.resolve({ id: "c1" }),
      getContainer: () => ({ inspect: () => Promise.resolve({ Id: "c1", MountLabel: LABEL }) }),
    } as unknown as Docker;
    const modules = {
      docker,
      clock: { now: () => 0 },
      log: { warn: (_: object, text: string) => warnings.push(text) },
      health: { guard: (_: unknown, work: (inner: AbortSignal) => unknown) => work(signal) },
      adoption: { untilDone: () => Promise.resolve() },
      events: { connected: false },
      images: { ensure: () => Promise.resolve("app") },
      creations: new Limit(1),
      fileDir: new TaskFileDir(join(dir, "files")),
      apiSocket: null,
    } as unknown as DockerModules;
    const files = { ...noFiles, secret: () => make("Secret", { spec: make("SecretSpec") }) };
    const context = { files, network: undefined };
    const controller = new DockerController(task, taskScope(task, node), context, modules);
    await withEnv({ PATH: dir }, () => controller.prepare(signal));
  }

  beforeEach(() => {
    dir = fs.mkdtempSync(join(tmpdir(), "skep-secret-"));
    warnings = [];
  });
  afterEach(() => fs.rmSync(dir, { recursive: true }));

  it("gets the container's SELinux label only if the engine uses SELinux", async () => {
    await prepare({ SecurityOptions: ["name=seccomp,profile=builtin"] });
    assert.ok(!fs.existsSync(join(dir, "labelled")));
    await prepare({ SecurityOptions: ["name=selinux"] });
    assert.equal(fs.readFileSync(join(dir, "labelled"), "utf8"), `-R -- ${LABEL} ${secret()}\n`);
    assert.deepEqual(warnings, []);
  });

  it("causes a warning if it cannot be labelled", async () => {
    await prepare({ SecurityOptions: ["name=selinux"] }, "exit 1");
    assert.deepEqual(warnings, ["secrets and configs could not get their selinux label"]);
  });

  describe("as root", () => {
    before(function () {
      skipWhere(this, process.getuid?.() === 0 ? "" : "it needs root");
    });
    const ownerOf = (path: string): string => {
      const { uid, gid, mode } = fs.statSync(path);
      return `${uid}:${gid}:${(mode & 0o777).toString(8)}`;
    };
    const DockerRootDir = "/var/lib/docker/100000.200000";

    it("has the owner that the service specifies, offset by the engine's user remapping", async () => {
      await prepare({ DockerRootDir, SecurityOptions: null });
      assert.equal(ownerOf(secret()), "70:71:400");
      await prepare({ DockerRootDir, SecurityOptions: ["name=userns"] });
      assert.deepEqual([secret(), join(dir, "files/t1")].map(ownerOf), [
        "100070:200071:400",
        "100000:200000:700",
      ]);
    });

    it("is not written if the remapping is unknown", async () => {
      const info = { DockerRootDir: "/var/lib/docker", SecurityOptions: ["name=userns"] };
      await assert.rejects(prepare(info), /cannot get their owners/);
      assert.ok(!fs.existsSync(secret()));
    });
  });
});
