import assert from "node:assert/strict";
import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import Docker from "dockerode";
import { STACK_FILES_LABEL } from "../../contract/api/labels.ts";
import type { FoundStack } from "../../contract/api/stack-record-types.ts";
import type { KeptStack, StackPlan } from "../../contract/api/stack-types.ts";
import type { Swarmd } from "../../node/swarmd.ts";
import type { Config } from "../../proto/generated.ts";
import { call } from "../../tools/demo/api.ts";
import { runSwarm, type Run } from "../cli/harness.ts";
import { eventually } from "../fakes/eventually.ts";
import { openLocalSwarmd } from "../fakes/local-swarmd.ts";
import { OWN_ADDRESS_FLAGS } from "../fakes/loopback.ts";
import { factsOf, goldenBackups, goldenFile, RELEASES, unpackGolden } from "./open-golden.ts";
import { clockAfter, move, objectsOf, type Objects } from "./resume.ts";

/** Asserts that the record of its stack has the whole content of `config`, which is named `STACK.compose.N` or `STACK.previous.N`. */
async function assertConverted(socket: string, { spec }: Config): Promise<void> {
  const [stack, part] = spec!.annotations!.name.split(".");
  const { Record } = await call<FoundStack>(socket, "GET", `/skep/v1/stacks/${stack}`);
  // The facts have bytes as base64.
  const text = Buffer.from(String(spec!.data), "base64").toString();
  assert.notEqual(text, "");
  if (part === "compose") return assert.equal(Record?.Files, text);
  // A later conversion adds this field.
  const { Origins: _, ...previous } = JSON.parse(Record?.Previous ?? "{}");
  assert.deepEqual(previous, JSON.parse(text));
}

/** Asserts that the API lists the services, configs and secrets of `objects`, and no others. A stack's own configs are in its record. */
async function assertServed(socket: string, { service, config, secret }: Objects): Promise<void> {
  const docker = new Docker({ socketPath: socket });
  const converted = config.filter(({ spec }) => spec?.annotations?.labels[STACK_FILES_LABEL]);
  const stored = [...service, ...config.filter((one) => !converted.includes(one)), ...secret];
  await eventually("the leader has converted the stacks", async () =>
    (await docker.listConfigs()).every(({ ID }) => !converted.some(({ id }) => id === ID)),
  );
  const served = [
    ...(await docker.listServices()),
    ...(await docker.listConfigs()),
    ...(await docker.listSecrets()),
  ];
  assert.deepEqual(
    new Map(served.map(({ ID, Spec }) => [ID, Spec?.Name])),
    new Map(stored.map(({ id, spec }) => [id, spec?.annotations?.name])),
  );
  for (const one of converted) await assertConverted(socket, one);
}

for (const release of RELEASES)
  describe(`a swarm of the release ${release}`, () => {
    const { signal } = new AbortController();
    let directory: string;
    let swarmd: Swarmd;
    let docker: Docker;

    async function open(objects: Objects): Promise<void> {
      const clock = clockAfter(objects);
      swarmd = await openLocalSwarmd(directory, { hostname: "manager" }, { clock });
      docker = new Docker({ socketPath: join(directory, "swarm.sock") });
      await swarmd.node.resume(signal);
    }

    /** The states of the tasks that the global service has on this node, by id. */
    async function probes(): Promise<ReadonlyMap<string | undefined, string | undefined>> {
      const filters = { service: ["probe"], node: [swarmd.node.localState().nodeId] };
      const tasks = await docker.listTasks({ filters: JSON.stringify(filters) });
      return new Map(tasks.map(({ ID, Status }) => [ID, Status?.State]));
    }

    /** Starts the manager from the state in which the release was stopped. */
    async function resumeStopped(): Promise<void> {
      directory = await unpackGolden("manager-stopped", release);
      await move(directory);
      await open(await objectsOf("manager-stopped", release));
      await eventually("it leads", () => swarmd.node.member?.manager?.isLeading);
    }

    function swarm(line: string, ...more: readonly string[]): Promise<Run> {
      const socket = join(directory, "swarm.sock");
      return runSwarm([...line.split(" "), ...more], undefined, { socket });
    }

    afterEach(async () => {
      try {
        await swarmd.node.leave(true, signal);
      } finally {
        await swarmd.stop();
        await rm(directory, { recursive: true });
      }
    });

    it("resumes from its manager's state with all objects and tasks", async () => {
      const objects = await objectsOf("manager-killed", release);
      directory = await unpackGolden("manager-killed", release);
      await move(directory);
      await open(objects);
      await eventually("it leads", () => swarmd.node.member?.manager?.isLeading);
      // The last write was acknowledged, but the release may have been killed before it recorded the commit.
      const last = (await docker.getConfig("last").inspect()).ID;
      await docker.getConfig(last).remove();
      await assertServed(join(directory, "swarm.sock"), {
        ...objects,
        config: objects.config.filter(({ id }) => id !== last),
      });
      await eventually("it sees that its tasks have ended with their machine", async () => {
        const states = await probes();
        return objects.task.some(({ id }) => states.get(id) === "failed");
      });
    });

    if (release !== "0.1.0" && release !== "0.2.0")
      it("has records of its volumes, also of a stopped replica and of an unreachable node", async () => {
        await resumeStopped();
        const format = "{{.Name}} on {{.Node}}: {{.UsedBy}}";
        await eventually("both are listed with their replicas", async () => {
          const { out } = await swarm("volume ls --no-size --format", format);
          return (
            out.replace(/^pages .*\n/m, "") ===
            "archive on manager: archive.1 (stopped)\nshop_rows on worker: shop_db.1\n"
          );
        });
      });

    if (release === "0.4.0")
      it("places a task that was waiting for another service to create their volume", async () => {
        await resumeStopped();
        await eventually("a task of it has a node", async () => {
          const tasks = await docker.listTasks({ filters: '{"service":["reader"]}' });
          return tasks.some(({ NodeID }) => NodeID === swarmd.node.localState().nodeId);
        });
      });

    if (RELEASES.indexOf(release) >= RELEASES.indexOf("0.4.0")) {
      it("keeps a team to its quota, and lists its roles and tokens", async () => {
        await resumeStopped();
        assert.match((await swarm("--team pay service scale -d till=5")).err, /uses 0.5 of 2,/);
        assert.match((await swarm("access ls")).out, /ada .*operator .*pay/);
        assert.match((await swarm("token ls")).out, / ci .*operator .*pay/);
      });

      it("lists the scheduled backup that its manager keeps", async () => {
        await resumeStopped();
        await eventually("the manager has answered", async () =>
          /^shop_db\.1\/shop_rows\/\w+\.tar\n/m.test((await swarm("backup ls -q")).out),
        );
      });

      it("reads a stack's kept files with their variable: only the labels that were added by hand differ", async () => {
        await resumeStopped();
        const socket = join(directory, "swarm.sock");
        const stack = "/skep/v1/stacks/shop";
        const { Files, Revision } = await call<KeptStack>(socket, "GET", `${stack}/files`);
        const ComposeFiles = Files.map(({ Path }) => Path);
        const edit = { Files, ComposeFiles, Base: Revision, Revert: true };
        const { Services } = await call<StackPlan>(socket, "POST", `${stack}/plan`, edit);
        assert.deepEqual(
          Services.flatMap(({ Fields }) => Fields.map(({ Field }) => Field)),
          ["Labels.skep.backup.keep", "Labels.skep.backup.schedule"],
        );
      });
    }

    for (const name of goldenBackups(release))
      it(`is restored from ${name}.backup, and runs its tasks`, async () => {
        const { objects } = (await factsOf(name, release)) as { readonly objects: Objects };
        directory = await mkdtemp(join(tmpdir(), "skep-golden-"));
        await open(objects);
        const files = {
          backup: await readFile(goldenFile(`${name}.backup`, release)),
          passphrase: await readFile(goldenFile("passphrase", release)),
        };
        const flags = name === "encrypted" ? ["--passphrase-file", "passphrase"] : [];
        const { status, err } = await runSwarm(
          ["backup", "state", "restore", ...OWN_ADDRESS_FLAGS, ...flags, "backup"],
          undefined,
          { files, socket: join(directory, "swarm.sock") },
        );
        assert.equal(status, 0, err);
        await assertServed(join(directory, "swarm.sock"), objects);
        await eventually("the task of the backup runs again", async () => {
          const states = await probes();
          return objects.task.some(({ id }) => states.get(id) === "running");
        });
      });
  });
