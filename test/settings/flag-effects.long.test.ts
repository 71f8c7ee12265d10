import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { SeededRandom } from "../../lib/random.ts";
import { sealed } from "../../contract/sealed-stream.ts";
import { FILES } from "./answers.ts";
import { FLAG_EFFECTS } from "./flag-effects.ts";
import { perform } from "./stage.ts";

describe("settings: the effects of flags", () => {
  for (const [line, effects] of Object.entries(FLAG_EFFECTS))
    it(`swarm ${line.replace("| ", "FLAG ")}`, async () => {
      const [command = "", rest = ""] = line.split(" | ");
      const without = await perform(`${command} ${rest}`);
      const wrong: string[] = [];
      for (const [flag, effect] of Object.entries(effects)) {
        const given = await perform(`${command} ${flag} ${rest}`);
        const isRemoval = effect.startsWith("!");
        const [has, lacks] = isRemoval ? [without, given] : [given, without];
        const text = effect.replace(/^!/, "");
        if (!has.text.includes(text)) wrong.push(`${flag}: "${text}" is not in\n${has.text}`);
        else if (lacks.text.includes(text))
          wrong.push(`${flag}: "${text}" is also in\n${lacks.text}`);
        else if (isRemoval && given.status !== 0 && given.status !== without.status)
          wrong.push(`${flag} fails:\n${given.text}`);
      }
      assert.ok(wrong.length === 0, wrong.join("\n\n"));
    });

  it("opens encrypted backups with --passphrase-file", async () => {
    const archive = Readable.from([FILES["-"]]);
    const files = { sealed: await buffer(sealed(archive, "from-file", new SeededRandom("seal"))) };
    const run = async (command: string): Promise<string> =>
      (await perform(`${command} --passphrase-file pass sealed`, files)).text;
    assert.match(await run("backup volume verify"), /can be restored/);
    assert.match(await run("backup state restore"), /Swarm restored/);
    assert.match(await run("backup state verify"), /Taken from/);
  });
});
