/** Types the commands of a sequence, and looks at the engines and disks after each, without asking Compose or Skep. */
import fs from "node:fs";
import path from "node:path";
import type Docker from "dockerode";
import type { Run } from "../../../system/swarm-process.ts";
import { until } from "../../../system/until.ts";
import {
  LABELS,
  NAMED_VOLUMES,
  ONE_SHOT,
  type Files,
  type Sequence,
  type Step,
} from "./sequences.ts";

const COMMAND_LIMIT_S = 240;

/** Where projects run. */
export interface Stage {
  /** What `compose` stands for. */
  readonly program: string;
  readonly engines: readonly Docker[];
  /** The project's folder, as the test reaches it. */
  readonly folder: (project: string) => string;
  /** Runs a script in that folder. */
  readonly shell: (project: string, script: string) => Promise<Run>;
  /** The directories that may hold a volume, one for each engine. */
  readonly copies: (volume: string) => readonly string[];
  /** The directories that hold what services see of `./data`. */
  readonly data: (project: string) => readonly string[];
}

export interface Outcome {
  /** What is compared: a sentence for the exit status, the output, each running container and each file. */
  readonly facts: readonly string[];
  /** All that the command has printed. */
  readonly said: string;
}

interface Container {
  readonly title: string;
  /** Changes with each start. */
  readonly start: string;
}

/** Rejects while a one-shot service runs, or a server has not written its file yet. */
async function containersOn(engine: Docker, project: string): Promise<readonly Container[]> {
  const filters = { label: [`${LABELS.project}=${project}`] };
  const found = (await engine.listContainers({ filters })).map(async ({ Id, Labels }) => {
    const container = engine.getContainer(Id);
    const title = `${Labels[LABELS.service]} ${Labels[LABELS.version]}`;
    const { State } = await container.inspect();
    const last = await container.logs({ stdout: true, tail: 1 });
    if (!last.includes("ready")) throw new Error(`${title} is neither ready nor has it ended`);
    return { title, start: `${Id} ${State.StartedAt}` };
  });
  return Promise.all(found);
}

/** The files below the directories, by their paths after `prefix`. A file that two of them have is there twice. */
function filesIn(prefix: string, dirs: readonly string[]): readonly (readonly [string, string])[] {
  return dirs
    .filter((dir) => fs.existsSync(dir))
    .flatMap((dir) =>
      fs
        .readdirSync(dir, { recursive: true, encoding: "utf8" })
        .filter((name) => fs.statSync(path.join(dir, name)).isFile())
        .map(
          (name) => [`${prefix}/${name}`, fs.readFileSync(path.join(dir, name), "utf8")] as const,
        ),
    );
}

/** One sequence on one stage. */
export class Player {
  readonly #stage: Stage;
  readonly #project: string;
  #starts = new Set<string>();
  #oneShotRuns = 0;

  constructor(stage: Stage, { name, files }: Sequence) {
    this.#stage = stage;
    this.#project = name;
    this.#write(files);
  }

  async play({ line, edit, prints }: Step): Promise<Outcome> {
    if (edit) this.#write({ "compose.yaml": edit.file });
    const define = `compose() { timeout ${COMMAND_LIMIT_S} ${this.#stage.program} "$@"; }`;
    const { code, out, err } = await this.#stage.shell(this.#project, `${define}; ${line}`);
    const facts = [
      `exit status ${code}`,
      // Without services, Compose prints an empty line.
      ...(prints ? [`output ${JSON.stringify(out.trim())}`] : []),
      ...(await this.#running()),
      ...this.#files(),
    ];
    return { facts, said: out + err };
  }

  #write(files: Files): void {
    for (const [name, content] of Object.entries(files)) {
      const file = path.join(this.#stage.folder(this.#project), name);
      fs.mkdirSync(path.dirname(file), { recursive: true });
      fs.writeFileSync(file, content);
    }
  }

  async #running(): Promise<readonly string[]> {
    const look = (): Promise<(readonly Container[])[]> =>
      Promise.all(this.#stage.engines.map((engine) => containersOn(engine, this.#project)));
    const containers = (await until(`${this.#project} is at rest`, look)).flat();
    const earlier = this.#starts;
    this.#starts = new Set(containers.map(({ start }) => start));
    return containers
      .map(({ title, start }) => `${title} ${earlier.has(start) ? "still runs" : "has started"}`)
      .toSorted();
  }

  /** The one-shot service's lines are counted for each step, so that a difference in one step does not show in all later ones. */
  #files(): readonly string[] {
    const { copies, data, folder } = this.#stage;
    const files = [
      ...NAMED_VOLUMES.flatMap((key) => filesIn(key, copies(`${this.#project}_${key}`))),
      ...filesIn("data", data(this.#project)),
      ...filesIn("out", [path.join(folder(this.#project), "out")]),
    ].map(([name, text]) => ({ name, lines: text.trimEnd().split("\n") }));
    const record = `/${ONE_SHOT}.starts`;
    const runs = files.find(({ name }) => name === `shared${record}`)?.lines ?? [];
    const added = runs.slice(this.#oneShotRuns);
    this.#oneShotRuns = runs.length;
    return [
      ...added.map((version) => `${ONE_SHOT} ${version} has run`),
      ...files
        .map(({ name, lines }) => {
          const shown = name.endsWith(record) ? [...new Set(lines)] : lines;
          return `file ${name}: ${shown.join(" ")}`;
        })
        .toSorted(),
    ];
  }
}
