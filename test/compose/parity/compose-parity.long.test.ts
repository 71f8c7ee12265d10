import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import * as fc from "fast-check";
import { skipWhere } from "../../skip-where.ts";
import { compare, COMPOSE, type Project } from "./compare.ts";
import { keysWithoutForm } from "./forms.ts";
import { EACH_FORM, EACH_PAIR, mixedProjects, projectOf, type Case } from "./projects.ts";
import { projectsWithVariables } from "./variables.ts";

const RUNS = Number(process.env["SKEP_COMPOSE_RUNS"] ?? 500);
const CASES_PER_PROJECT = 25;

const titleOf = ({ forms }: Case): string =>
  forms.map(({ key, text }) => `${key}: ${text}`).join(", then ");

interface Tally {
  readonly refusedByCompose: string[];
  readonly differences: string[];
}

/** A refusal or a difference hides the other cases of its project, so that one is divided. */
async function tally(cases: readonly Case[], result: Tally): Promise<void> {
  if (cases.length === 0) return;
  const { refusals, differences } = await compare(projectOf(cases));
  const text = [refusals.compose ?? refusals.skep ?? "", ...differences].join("");
  if (text === "") return;
  if (cases.length === 1) {
    if (refusals.compose) result.refusedByCompose.push(`${titleOf(cases[0]!)}: ${text}`);
    result.differences.push(...differences.map((one) => `${titleOf(cases[0]!)}: ${one}`));
    return;
  }
  const named = cases.filter((_, at) => new RegExp(`case${at}\\b`).test(text));
  const suspects =
    named.length > 0 && named.length < cases.length ? named : cases.slice(0, cases.length >> 1);
  await tally(suspects, result);
  await tally(
    cases.filter((one) => !suspects.includes(one)),
    result,
  );
}

async function tallyAll(cases: readonly Case[]): Promise<Tally> {
  const result: Tally = { refusedByCompose: [], differences: [] };
  for (let at = 0; at < cases.length; at += CASES_PER_PROJECT)
    await tally(cases.slice(at, at + CASES_PER_PROJECT), result);
  return result;
}

/** Skep may accept more than Compose, unless `isStrict`. */
async function agree(projects: fc.Arbitrary<Project>, isStrict: boolean): Promise<void> {
  let accepted = 0;
  const property = fc.property(projects, async (project) => {
    const { refusals, differences } = await compare(project);
    assert.deepEqual(differences, []);
    if (isStrict) assert.equal(Boolean(refusals.skep), Boolean(refusals.compose), refusals.compose);
    if (!refusals.compose && !refusals.skep) accepted++;
  });
  await fc.assert(property, { numRuns: RUNS, endOnFailure: !isStrict });
  process.stderr.write(`both accepted ${accepted} of ${RUNS} projects\n`);
  assert.ok(accepted > RUNS / 2);
}

describe("Compose mode, compared with Docker Compose", function () {
  this.timeout((RUNS + 1_000) * 2_000);

  before(function () {
    const { stdout } = spawnSync(COMPOSE, ["config", "--help"], { encoding: "utf8" });
    const isThere = stdout?.includes("--format");
    skipWhere(this, isThere ? "" : "Docker Compose 5 or later is missing (SKEP_COMPOSE)");
  });

  it("has a form for each key of the specification", () => {
    const program = spawnSync("which", [COMPOSE], { encoding: "utf8" }).stdout.trim();
    assert.deepEqual(keysWithoutForm(program), []);
  });

  it("reads each form of each key identically, or says that it does not", async () => {
    assert.deepEqual(await tallyAll(EACH_FORM), { refusedByCompose: [], differences: [] });
  });

  it("merges each pair of forms identically", async () => {
    const { refusedByCompose, differences } = await tallyAll(EACH_PAIR);
    process.stderr.write(
      `Compose refused ${refusedByCompose.length} of ${EACH_PAIR.length} pairs\n`,
    );
    assert.deepEqual(differences, []);
    assert.ok(refusedByCompose.length < EACH_PAIR.length / 10);
  });

  it("extends, includes, resets, overrides and selects profiles identically", () =>
    agree(mixedProjects, false));

  it("reads .env and env_file, and interpolates variables identically", () =>
    agree(projectsWithVariables, true));
});
