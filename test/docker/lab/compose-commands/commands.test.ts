import assert from "node:assert/strict";
import { setMaxListeners } from "node:events";
import fs from "node:fs";
import path from "node:path";
import { Limit } from "../../../../lib/limit.ts";
import { readIfThere } from "../../../../lib/read-if-there.ts";
import { sha256Hex } from "../../../../lib/sha256.ts";
import { useLab, type Lab } from "../../../lab/lab.ts";
import { SEED } from "../../../seed.ts";
import { skipWhere } from "../../../skip-where.ts";
import { run } from "../../../system/swarm-process.ts";
import { useEngine, type TestEngine } from "../../engine.ts";
import { DIFFERENCES } from "./differences.ts";
import { Player, type Outcome, type Stage } from "./player.ts";
import { sequenceOf, type Sequence, type Step } from "./sequences.ts";

/** The path of Docker Compose 5 or later. */
const COMPOSE = process.env["SKEP_COMPOSE"] ?? "";
/** A directory that keeps Compose's outcomes for later runs. */
const RECORDS = process.env["SKEP_COMPOSE_RECORDS"];
/** Numbers and ranges, such as `7,20-29`. */
const NUMBERS = (process.env["SKEP_SEQUENCES"] ?? "1-200").split(",").flatMap((range) => {
  const [first = 0, last = first] = range.split("-").map(Number);
  return Array.from({ length: last - first + 1 }, (_, offset) => first + offset);
});
/** Sequences that run at the same time. They mostly wait. */
const LANES = 14;
/** Commands that change nothing, which a transcript leaves out if they agree. */
const LOOKING = new Set(["ps", "logs"]);

function composeStage({ dir, docker, host }: TestEngine): Stage {
  const folder = (project: string): string => path.join(dir, "projects", project);
  const env = { PATH: process.env["PATH"], HOME: dir, DOCKER_HOST: host };
  return {
    program: COMPOSE,
    engines: [docker],
    folder,
    shell: (project, script) =>
      run("bash", ["-o", "pipefail", "-c", `cd ${folder(project)}; ${script}`], env),
    copies: (volume) => [path.join(dir, "data/volumes", volume, "_data")],
    data: (project) => [path.join(folder(project), "data")],
  };
}

function swarmStage(lab: Lab): Stage {
  const { host } = lab.member("m1");
  const copies = (volume: string): readonly string[] =>
    lab.members.map((one) => one.host.live(`/var/lib/docker/volumes/${volume}/_data`));
  return {
    program: "swarm compose",
    engines: lab.members.map((one) => one.host.docker),
    folder: (project) => host.file(`/root/${project}`),
    shell: (project, script) => host.try(`cd ${project}; ${script}`),
    copies,
    data: (project) => {
      const made = copies(`${project}_dir.data`).filter((dir) => fs.existsSync(dir));
      return made.length > 0 ? made : [host.file(`/root/${project}/data`)];
    },
  };
}

async function underCompose(stage: Stage, sequence: Sequence): Promise<readonly Outcome[]> {
  const record = RECORDS && path.join(RECORDS, `${sha256Hex(JSON.stringify(sequence))}.json`);
  const kept = record && readIfThere(record);
  if (kept) return JSON.parse(kept.toString()) as readonly Outcome[];
  const player = new Player(stage, sequence);
  const outcomes: Outcome[] = [];
  for (const step of sequence.steps) {
    const before = outcomes.at(-1)?.facts ?? [];
    const isRefused = DIFFERENCES.some(({ refuses }) => refuses?.(step, before));
    outcomes.push(await player.play(isRefused ? { ...step, line: "false" } : step));
  }
  if (record) fs.writeFileSync(record, JSON.stringify(outcomes));
  return outcomes;
}

/** The facts of `these` that `those` lacks, counting repeats. */
function surplus(these: Outcome, those: Outcome): readonly string[] {
  const left = [...these.facts];
  for (const fact of those.facts) if (left.includes(fact)) left.splice(left.indexOf(fact), 1);
  return left;
}

/** Empty if they agree. */
function disagreement(step: Step, compose: Outcome, skep: Outcome): readonly string[] {
  const isExcused = (fact: string): boolean => DIFFERENCES.some((one) => one.excuses?.(fact, step));
  return [
    ...surplus(compose, skep).flatMap((fact) => (isExcused(fact) ? [] : `only Compose: ${fact}`)),
    ...surplus(skep, compose).map((fact) => `only Skep:    ${fact}`),
  ];
}

function forSkep(step: Step): Step {
  return DIFFERENCES.reduce(
    (last, { line }) => (line ? { ...last, line: line(last) } : last),
    step,
  );
}

/** Fails at the first step that disagrees, with the commands up to there. */
async function compare(
  stage: Stage,
  sequence: Sequence,
  expected: readonly Outcome[],
): Promise<void> {
  const { files, steps } = sequence;
  const player = new Player(stage, sequence);
  const transcript = [files["compose.yaml"]];
  for (const [at, step] of steps.entries()) {
    const compose = expected[at] as Outcome;
    const skep = await player.play(forSkep(step));
    const lines = disagreement(step, compose, skep);
    if (step.edit) transcript.push(`# in compose.yaml, ${step.edit.what}`);
    if (lines.length > 0 || !LOOKING.has(step.verb))
      transcript.push(`$ ${step.line}  # ${compose.facts[0]}`);
    if (lines.length === 0) continue;
    await player.play(steps.at(-1) as Step);
    const parting = DIFFERENCES.find(({ parts }) =>
      parts?.(step, compose, skep, steps.slice(0, at)),
    );
    if (parting)
      return console.log(`      ${sequence.name} ends at command ${at + 1}: ${parting.text}`);
    const said = [`--- Compose said\n${compose.said}--- Skep said\n${skep.said}`];
    assert.fail([...transcript, ...lines, ...said].join("\n"));
  }
}

describe("the accepted differences from Compose", () => {
  it("are those in the manual", () => {
    const page = path.join(import.meta.dirname, "../../../../docs/deploying.md");
    const section = /^### Differences in daily use$[^]*?^#/m.exec(fs.readFileSync(page, "utf8"));
    assert.deepEqual(
      section?.[0].match(/(?<=^- ).*/gm),
      DIFFERENCES.map(({ text }) => text),
    );
  });
});

describe("generated commands, under Compose on one engine and under swarm compose on three machines", function () {
  this.timeout(1_800_000);
  before(function () {
    skipWhere(this, fs.existsSync(COMPOSE) ? "" : "Docker Compose is missing (SKEP_COMPOSE)");
  });
  const engine = useEngine();
  const lab = useLab({ managers: 1, workers: 2, timeoutFactor: 5 });
  const results = new Map<number, Promise<void>>();
  const end = new AbortController();

  before(() => {
    if (RECORDS) fs.mkdirSync(RECORDS, { recursive: true });
    setMaxListeners(NUMBERS.length, end.signal);
    const lanes = new Limit(LANES);
    for (const number of NUMBERS) {
      const sequence = sequenceOf(SEED, number);
      const result = lanes.run(async () => {
        const expected = await underCompose(composeStage(engine()), sequence);
        await compare(swarmStage(lab), sequence, expected);
      }, end.signal);
      // Its test reports the failure, but may begin later.
      result.catch(() => undefined);
      results.set(number, result);
    }
  });

  after(() => end.abort());

  for (const number of NUMBERS)
    it(`agree with SKEP_SEED=${SEED} SKEP_SEQUENCES=${number}`, () => results.get(number));
});
