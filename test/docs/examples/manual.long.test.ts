import assert from "node:assert/strict";
import { addRsync } from "../../lab/data-lab.ts";
import { useSite } from "../../lab/site.ts";
import { blocksOf } from "../blocks.ts";
import { addImage, addMachine, LAN, TEST_LIMIT_MS, untilPrints } from "../setting.ts";

/** The tutorial forms the swarm that the other pages use. */
const PAGES = [
  "tutorial.md",
  "services.md",
  "jobs.md",
  "secrets.md",
  "volumes.md",
  "moving-data.md",
  "images.md",
];

describe("the tutorial and the topics, on three machines", function () {
  this.timeout(TEST_LIMIT_MS);
  const site = useSite(LAN);
  let token = "";

  before(async () => {
    for (const n of [1, 2, 3]) await addMachine(site(), `machine${n}`);
    await Promise.all(
      site().machines.map(async (machine) => {
        await machine.boot();
        await addRsync(machine);
        await machine.run("swarm install");
        for (const image of ["nginx:1.26", "nginx:1.27"]) await addImage(machine, image);
      }),
    );
  });

  for (const page of PAGES)
    it(`${page}: every command succeeds`, async () => {
      const lines = blocksOf(`docs/${page}`).flatMap(({ text }) => text.split("\n"));
      assert.notEqual(lines.length, 0);
      for (const line of lines) {
        const [, prompt = "", command = ""] = /^(\w+)# (.+)$/.exec(line) ?? assert.fail(line);
        const output = await site().machine(prompt).run(command.replace("SWMTKN-1-…", token));
        token = /SWMTKN-1-\w+-\w+/.exec(output)?.[0] ?? token;
      }
      await untilPrints(site().machine("machine1"), "swarm service ls --quiet", /^$/);
    });
});
