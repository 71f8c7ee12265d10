import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { readdirSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import path from "node:path";
import { promisify } from "node:util";
import { call } from "../../../tools/demo/api.ts";
import { CREATE_PATHS_LABEL } from "../../../contract/api/labels.ts";
import type { Service } from "../../../contract/api/service-types.ts";
import { PocketCluster } from "../../api/pocket-cluster.ts";
import { missingForMachines } from "../../lab/image.ts";
import { skipWhere } from "../../skip-where.ts";
import { runDocker } from "../docker-cli.ts";

const run = promisify(execFile);
const ROOT = path.join(import.meta.dirname, "..", "..", "..");
const SWARM = path.join(ROOT, "dist", "cli", "main.js");
const STACKS = path.join(ROOT, "test", "compose", "stacks");
const FILES = readdirSync(STACKS).filter((name) => name.endsWith(".yml"));
/** Files that are merged into one stack. */
const MERGED = [["shop-base.yml", "shop-production.yml"]];
const KINDS = [...MERGED, ...FILES.filter((name) => !MERGED.flat().includes(name)).map((n) => [n])];

/** The external objects that the files expect. */
const EXTERNAL = [
  ["network", "create", "-d", "overlay", "shared-net"],
  ["network", "create", "-d", "overlay", "host-like"],
  ["config", "create", "pipeline-v3", path.join(STACKS, "files", "prometheus.yml")],
  ["secret", "create", "token", path.join(STACKS, "files", "password")],
] as const;

/** Needs the `docker` command, but no engine. */
describe("a stack from a Compose file", function () {
  this.timeout(180_000);
  let directory = "";
  let socket: string;
  let cluster: PocketCluster | undefined;
  let env: Record<string, string>;

  const docker = (...args: readonly string[]): Promise<string> =>
    runDocker(`unix://${socket}`, args, { env });
  const swarm = (...args: readonly string[]): Promise<unknown> =>
    run(process.execPath, [SWARM, ...args], { env: { ...process.env, ...env } });

  /** The specs of all services by name, without the additions of `swarm stack`. */
  async function specs(): Promise<unknown> {
    const services = await call<readonly Service[]>(socket, "GET", "/services");
    const plain = services.map(({ Spec: { Name = "", Labels, ...spec } }) => {
      const { "skep.depends-on": _, [CREATE_PATHS_LABEL]: __, ...labels } = Labels ?? {};
      // Recreated objects have new ids.
      const text = JSON.stringify({ ...spec, Labels: labels }).replaceAll(
        /"(SecretID|ConfigID|Target)":"[a-z0-9]{25}"/g,
        '"$1":"id"',
      );
      return [Name, JSON.parse(text) as unknown] as const;
    });
    return Object.fromEntries(plain);
  }

  /** The task templates, by service. A task is replaced when its template changes. */
  async function templates(): Promise<unknown> {
    const services = await call<readonly Service[]>(socket, "GET", "/services");
    return Object.fromEntries(services.map(({ Spec }) => [Spec.Name, Spec.TaskTemplate]));
  }

  before(async function () {
    skipWhere(this, missingForMachines());
    directory = await mkdtemp(path.join(tmpdir(), "skep-stack-"));
    socket = path.join(directory, "s.sock");
    cluster = await PocketCluster.open(socket);
    const host = `unix://${socket}`;
    env = { SWARM_HOST: host, DOCKER_CONFIG: directory, FROM_CALLER: "me" };
    await docker("swarm", "init");
    for (const args of EXTERNAL) await docker(...args);
  });

  // A test that failed leaves its stack behind.
  afterEach(async function () {
    if (this.currentTest?.state === "failed") await docker("stack", "rm", "app");
  });

  after(async () => {
    await cluster?.close();
    if (directory) await rm(directory, { recursive: true, force: true });
  });

  assert.ok(FILES.length > MERGED.flat().length, `${STACKS} has the stack files`);
  for (const names of KINDS)
    it(`is deployed identically by "swarm stack" and "docker stack": ${names.join(" and ")}`, async () => {
      const sources = names.flatMap((name) => ["-c", path.join(STACKS, name)]);
      const flags = [...sources, "--resolve-image", "never", "--detach", "app"];
      await swarm("stack", "deploy", ...flags);
      const [made, tasks] = [await specs(), await templates()];
      assert.notDeepEqual(made, {});

      await docker("stack", "deploy", ...flags);
      assert.deepEqual(made, await specs(), "as docker writes it");
      assert.deepEqual(await templates(), tasks, "docker replaces no task");

      await swarm("stack", "deploy", ...flags);
      assert.deepEqual(await specs(), made, "taken over from docker");
      assert.deepEqual(await templates(), tasks, "nor does swarm");

      await swarm("stack", "rm", "app");
      assert.deepEqual(await specs(), {});
    });
});
