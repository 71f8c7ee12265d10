import assert from "node:assert/strict";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { PLANTED_BUGS } from "../../shapes/planted.ts";
import { run } from "../../system/swarm-process.ts";
import { PROFILES } from "../raft/profiles.ts";
import { SWARM } from "../cli/worker.ts";
import { MUTANTS } from "./hunt.ts";
import { patched, sourceOf } from "./workshop.ts";

const OXLINT = join(import.meta.dirname, "../../../node_modules/.bin/oxlint");
const ALL = [...MUTANTS, ...PLANTED_BUGS.map(({ mutant }) => mutant)];

describe("the planted bugs", () => {
  it("number at least 25, each with a unique name and a known profile", () => {
    assert.ok(MUTANTS.length >= 25);
    assert.equal(new Set(MUTANTS.map(({ name }) => name)).size, MUTANTS.length);
    for (const { name, profile } of MUTANTS)
      assert.ok(profile === SWARM || PROFILES.some((known) => known.name === profile), name);
  });

  // A mutant that throws at once would be found for the wrong reason, or never.
  it("use no name that the source has lost", async () => {
    const dir = await mkdtemp(join(tmpdir(), "skep-mutants-"));
    try {
      for (const mutant of ALL)
        for (const { file } of mutant.patches)
          await writeFile(
            join(dir, `${mutant.name}-${basename(file)}`),
            patched(sourceOf(mutant, file), mutant, file),
          );
      const config = { env: { node: true, es2024: true }, rules: { "no-undef": "error" } };
      await writeFile(join(dir, ".oxlintrc.json"), JSON.stringify(config));
      const { code, out } = await run(OXLINT, ["--quiet", "-c", join(dir, ".oxlintrc.json"), dir]);
      assert.equal(code, 0, out);
    } finally {
      await rm(dir, { recursive: true });
    }
  });

  for (const mutant of ALL)
    it(`${mutant.name} applies to the current code`, () => {
      for (const { file } of mutant.patches)
        assert.notEqual(patched(sourceOf(mutant, file), mutant, file), sourceOf(mutant, file));
    });
});
