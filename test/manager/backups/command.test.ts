import assert from "node:assert/strict";
import {
  containerForCommand,
  runBackupCommand,
  taskForCommand,
} from "../../../manager/backups/command.ts";
import { make } from "../../../proto/codec.ts";
import { MountType, TaskState, type AccessOutput } from "../../../proto/generated.ts";
import { aService, aTask } from "../../fakes/objects.ts";

describe("the command before a backup", () => {
  const status = make("TaskStatus", { state: TaskState.RUNNING });
  const pay = aTask("pay-1", aService("pay"), { status });
  const web1 = aTask("web-1", aService("web"), { status });
  const web2 = aTask("web-2", aService("web"), { status, slot: 2 });

  async function run(command: string, ...outputs: AccessOutput[]): Promise<readonly string[]> {
    let words: readonly string[] = [];
    await runBackupCommand(command, web1, async function* (ask) {
      assert.ok(ask.kind === "exec");
      words = ask.exec.command;
      yield* outputs;
    });
    return words;
  }

  it("runs in the container that writes to the volume", () => {
    const mount = (source: string, readOnly = false) =>
      make("Mount", { type: MountType.VOLUME, source, readOnly });
    const container = make("ContainerSpec", { mounts: [mount("both"), mount("read", true)] });
    const mounts = [mount("both"), mount("read"), mount("own-{{.Task.Slot}}")];
    const sidecars = [make("ExtraContainer", { name: "db", container: { ...container, mounts } })];
    const task = { ...web2, spec: make("TaskSpec", { runtime: "container", container, sidecars }) };
    const chosen = ["both", "read", "own-2"].map((one) =>
      containerForCommand(task, undefined, [one]),
    );
    assert.deepEqual(chosen, ["", "db", "db"]);
  });

  it("runs in the scheduled backup's own replica, even if others mount the volume", () => {
    assert.equal(taskForCommand([pay, web1, web2], web2), web2);
  });

  it("is skipped while the scheduled backup's own replica is not running", () => {
    assert.equal(taskForCommand([pay, web2, aTask("web-1", aService("web"))], web1), undefined);
  });

  it("is refused for a manual backup if several services mount the volume", () => {
    assert.equal(taskForCommand([web1, web2]), web1);
    assert.throws(() => taskForCommand([pay, web1]), /several services.*pay\.1, web\.1/);
  });

  it("needs no shell if given as a JSON array", async () => {
    const done = { kind: "exit", exit: 0 } as const;
    assert.deepEqual(await run('["redis-cli", "save"]', done), ["redis-cli", "save"]);
    assert.deepEqual(await run("[ -d /data ]", done), ["sh", "-c", "[ -d /data ]"]);
  });

  it("says that the image has no shell", async () => {
    const stdout = Buffer.from('OCI runtime exec failed: exec: "sh": executable file not found');
    const failing = run("dump", { kind: "stdout", stdout }, { kind: "exit", exit: 127 });
    await assert.rejects(failing, /has no shell.*JSON array/);
  });

  it("fails if its exit code never arrives", async () => {
    await assert.rejects(run("dump"), /was interrupted/);
  });
});
