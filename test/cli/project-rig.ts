import assert from "node:assert/strict";
import fs from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { answersIn } from "../../cli/stack/answers.ts";
import { readStack } from "../../cli/stack/read-stack.ts";
import { stackWorkOf } from "../../cli/stack/stack-work.ts";
import { send, type Api } from "../../client/api.ts";
import { listServices } from "../../client/calls/services.ts";
import type { PlanEffect } from "../../contract/api/stack-types.ts";
import type { Logger } from "../../lib/log.ts";
import { splitWords } from "../../lib/words.ts";
import { make } from "../../proto/codec.ts";
import { openTeamCluster } from "../api/team-cluster.ts";
import { eventually } from "../fakes/eventually.ts";
import { assertEnding, runSwarm, type Ending, type World, contextOf } from "./harness.ts";
import { mountsIn } from "../../contract/views/containers.ts";
import { planStack } from "../../client/stack/deploy.ts";

/** The effects that `swarm up` with `flags` would have. */
async function plannedEffects(
  api: Api,
  file: string,
  flags: string,
  files: World["files"],
): Promise<readonly PlanEffect[]> {
  const words = splitWords(flags);
  const valuesOf = (flag: string): readonly string[] =>
    words.filter((_, at) => words[at - 1] === flag);
  const context = contextOf(undefined, { files });
  const stack = await readStack("", { composeFile: [file], compose: true }, context);
  const { Effects } = await planStack(stackWorkOf(api, context), stack, {
    ...answersIn({ data: valuesOf("--data") }),
    prune: words.includes("--prune"),
    https: valuesOf("--https"),
    resolveImage: "never",
  });
  return Effects;
}

/** Those of `effects` that a command has printed, as `Kind Action Service Subject`. */
export function printedEffects(effects: readonly PlanEffect[], printed: string): readonly string[] {
  return effects
    .filter(({ Text }) => printed.includes(Text))
    .map(({ Kind, Action, Service, Subject }) => `${Kind} ${Action} ${Service} ${Subject}`);
}

/** A cluster in this process, with the proxy, and a folder `shop` from which `swarm up` deploys to it. */
export async function openProjectRig(log?: Logger) {
  const teams = await openTeamCluster(log);
  const { cluster, admin } = teams;
  const root = fs.mkdtempSync(join(tmpdir(), "skep-project-"));
  const files: Record<string, string> = {};
  cluster.volumes = [];

  async function swarm(line: string, expected: Ending = 0, world: World = {}): Promise<string> {
    const env = { SWARM_HOST: cluster.server.addresses[0]!, ...world.env };
    const run = await runSwarm(splitWords(line), undefined, { files, ...world, env });
    return assertEnding(run, expected, line);
  }
  function write(name: string, content: string, mode = 0o644): void {
    const path = join(root, name);
    fs.mkdirSync(dirname(path), { recursive: true });
    fs.writeFileSync(path, content, { mode });
    files[path] = content;
  }
  const specs = async () =>
    (await listServices(admin, { label: ["com.docker.stack.namespace"] }, false)).map(
      ({ Spec }) => Spec,
    );
  await swarm("proxy enable -d --own-ca");

  const rig = {
    ...teams,
    root,
    swarm,
    write,
    specs,
    file: "shop/compose.yaml",
    /** Deploys a file whose text goes on from its key `services`. */
    up(services: string, flags = "", expected: Ending = 0, world: World = {}): Promise<string> {
      write(rig.file, `services:\n${services}\n`);
      return swarm(
        `up --no-wait --resolve-image never -f ${join(root, rig.file)} ${flags}`,
        expected,
        world,
      );
    },
    /**
     * Like `up`, and asserts that the plan has these effects, and that the command has printed them. Each is given as
     * `Kind Action Service Subject`. Of the flags, the plan follows `--prune`, `--data` and `--https`.
     */
    async announces(
      services: string,
      flags: string,
      ...expected: readonly string[]
    ): Promise<string> {
      write(rig.file, `services:\n${services}\n`);
      const effects = await plannedEffects(admin, join(root, rig.file), flags, files);
      const said = await rig.up(services, flags);
      const announced = printedEffects(effects, said);
      for (const one of expected)
        assert(announced.includes(one), `expected "${one}" in ${JSON.stringify(announced)}`);
      return said;
    },
    /** Waits until the last release is done, so that a rollback may return to it. */
    served: (): Promise<unknown> =>
      eventually("the release is done", async () => {
        const { Record } = await send(admin, "GET /skep/v1/stacks/:name", { name: "shop" });
        return Record?.Releases.at(-1)?.State === "done";
      }),
    /** `service:source` for each mount, sorted. */
    async mounts(): Promise<string> {
      const all = (await specs()).flatMap((spec) =>
        mountsIn(spec).map(({ Source, VolumeOptions }) =>
          [spec.Name, Source, VolumeOptions?.Subpath].filter(Boolean).join(":"),
        ),
      );
      return all.toSorted().join(" ");
    },
    /** `service=value` for each service with the label, sorted. */
    async labels(label: string): Promise<string> {
      const all = (await specs()).flatMap(({ Name, Labels }) =>
        Labels?.[label] ? `${Name}=${Labels[label]}` : [],
      );
      return all.toSorted().join(" ");
    },
    /** Lets a node report a volume with files. */
    async fill(name: string, service = "", labels = {}): Promise<void> {
      const volume = make("VolumeName", { runtime: "docker", name });
      const claims = service ? [make("VolumeClaim", { service, slot: 1 })] : [];
      const record = make("VolumeCopy", {
        id: `node/docker/${name}`,
        ...volume,
        claims,
        isPresent: true,
      });
      cluster.volumes = [...cluster.volumes!, make("NodeVolume", { volume, record, labels })];
      await cluster.store.update((tx) => tx.create("volumeCopy", record));
    },
    markBackedUp: (name: string): Promise<void> =>
      cluster.store.update((tx) => {
        const [service] = tx.view.service.named(name);
        const backupStatus = make("BackupStatus", { triedAtMs: 1, madeAtMs: 1 });
        tx.update("service", { ...service!, backupStatus });
      }),
    /** `level code` of the doctor's findings about stacks. */
    async findings(): Promise<readonly string[]> {
      const { Findings } = await send(admin, "GET /skep/v1/health");
      return Findings.filter(({ Code }) => /^stack-|not-in-files|share-data/.test(Code ?? "")).map(
        ({ Level, Code }) => `${Level} ${Code}`,
      );
    },
    async close(): Promise<void> {
      await teams.close();
      fs.rmSync(root, { recursive: true });
    },
  };
  return rig;
}

export type ProjectRig = Awaited<ReturnType<typeof openProjectRig>>;

/** A terminal whose user gives this answer to every question. */
export const answering = (answer: string): World => ({ answer, terminal: { isInputTTY: true } });
