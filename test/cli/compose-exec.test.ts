import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import { join } from "node:path";
import { PassThrough, Readable } from "node:stream";
import { hasUnreadInput } from "../../cli/unread-input.ts";
import { TaskState, type AccessRequest } from "../../proto/generated.ts";
import { eventually } from "../fakes/eventually.ts";
import { openComposeRig, type ComposeRig } from "./compose-rig.ts";

const TERMINAL = { isTTY: true, terminal: { isInputTTY: true } };

describe("swarm compose exec", function () {
  this.timeout(30_000);
  let rig: ComposeRig;
  let ask: AccessRequest;

  const tasks = () => [...rig.cluster.store.view.task.all()];
  const exec = () => (ask.kind === "exec" ? ask.exec : assert.fail(ask.kind));

  before(async () => {
    rig = await openComposeRig();
    rig.project(`  web: { image: web, deploy: { replicas: 2 }, volumes: ["media:/media"] }
  db: { image: db }
  side: { image: side, network_mode: "service:db" }
  tool: { image: tool, profiles: [tools] }
volumes: { media: {} }`);
    await rig.deploy();
    await eventually("all run", () =>
      ["web", "db"].every((key) => {
        const own = tasks().filter((one) => one.serviceAnnotations?.name === `shop_${key}`);
        return own.length > 0 && own.every(({ status }) => status?.state === TaskState.RUNNING);
      }),
    );
    // `cat` copies its input. Any other command reads none, and exits with its argument.
    rig.cluster.access = {
      async *open(inputs) {
        for await (const input of inputs) {
          if (input.kind === "data") yield { kind: "stdout", stdout: input.data };
          if (input.kind === "end") return yield { kind: "exit", exit: 0 };
          if (input.kind !== "ask") continue;
          ask = input.ask;
          yield { kind: "started", started: true };
          const [program, code = 0] = ask.kind === "exec" ? ask.exec.command : [];
          if (program !== "cat") return yield { kind: "exit", exit: Number(code) };
        }
      },
    };
  });
  after(() => rig.close());

  it("passes redirected input without a TTY, also with -it", async () => {
    for (const flags of ["", "-it", "--interactive"]) {
      const terminal = { input: Readable.from([Buffer.from("a\r\n\u0004b\n")]) };
      const said = await rig.compose(`exec ${flags} db cat`, 0, { isTTY: true, terminal });
      assert.equal(said, "a\r\n\u0004b\n");
      assert.equal(exec().terminal, null);
    }
  });

  it("names the command for a service of the swarm in a folder without a Compose file", async () => {
    assert.match(await rig.swarm("exec db sh", 1), /no compose\.yaml.* swarm service exec db/);
  });

  it("does not name that command when something else is missing", async () => {
    const said = await rig.swarm("--context nowhere exec -p shop db sh", 1);
    assert.match(said, /nowhere/);
    assert.doesNotMatch(said, /service exec/);
  });

  it("allocates a TTY only between two terminals, and unless told not to", async () => {
    await rig.compose("exec db sh", 0, TERMINAL);
    assert.ok(exec().terminal);
    await rig.compose("exec db sh", 0, { ...TERMINAL, isTTY: false });
    assert.equal(exec().terminal, null);
    for (const flag of ["-T", "--no-TTY", "--tty=false", "-i=false"]) {
      await rig.compose(`exec ${flag} db sh`, 0, TERMINAL);
      assert.deepEqual([exec().terminal, exec().stdin], [null, flag !== "-i=false"]);
    }
  });

  it("ends with the command's status although its input stays open", async () => {
    await rig.compose("exec db exit 7", 7, { terminal: { input: new PassThrough() } });
  });

  it("passes its own flags to the task, and later ones to the command", async () => {
    const file = join(rig.root, rig.file);
    await rig.swarm(`exec -f ${file} -e A=1 -e B -u 5 -w /tmp db exit 0 -u x`, 0, {
      env: { B: "2" },
    });
    const { command, env, user, dir } = exec();
    assert.deepEqual(
      [command, env, user, dir],
      [["exit", "0", "-u", "x"], ["A=1", "B=2"], "5", "/tmp"],
    );
  });

  it("chooses a replica by --index, and a sidecar by its key", async () => {
    await rig.compose("exec --index 2 web sh");
    assert.equal(tasks().find(({ id }) => id === ask.taskIds[0])?.slot, 2);
    await rig.compose("exec side sh");
    assert.equal(ask.container, "side");
    assert.match(await rig.compose("exec --index 3 web sh", 1), /not running container #3/);
    assert.match(await rig.compose("exec tool sh", 1), /service "tool" is not running/);
  });

  it("is unlike the older commands, which warn of the input and the volumes that they omit", async () => {
    const world = { terminal: { hasUnreadInput: async () => true } };
    for (const line of ["service exec -T", "task exec -T", "run --rm -T"]) {
      assert.match(await rig.swarm(`${line} shop_db sh`, 0, world), /redirected input. Add -i/);
      assert.equal(await rig.swarm(`${line} -i shop_db sh`, 0, world), "");
      assert.equal(await rig.swarm(`${line} shop_db sh`), "");
    }
    assert.match(await rig.swarm("run shop_web sh"), /\/media is lost.*swarm compose run web/);
    assert.equal(await rig.swarm("run --with-volumes shop_web sh"), "");
  });

  it("sees data in a file or a pipe without taking it", async () => {
    const path = join(rig.root, "pipe");
    execFileSync("mkfifo", [path]);
    const paths = [path, "/dev/null", join(rig.root, rig.file)];
    const all = paths.map((one) => fs.openSync(one, "r+"));
    assert.deepEqual(await Promise.all(all.map(hasUnreadInput)), [false, false, true]);
    fs.writeSync(all[0]!, "data");
    assert.ok(await hasUnreadInput(all[0]!));
    assert.equal(fs.readSync(all[0]!, Buffer.alloc(9)), 4);
    for (const fd of all) fs.closeSync(fd);
  });
});
