import assert from "node:assert/strict";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { inspect } from "node:util";
import { isDamagedFile, readJson, readJsonIfSound, readJsonSync } from "../../lib/stored-json.ts";
import { Volumes } from "../../worker/runtime/process/volumes.ts";

describe("a stored JSON file", () => {
  const how = { fits: ({ keys }: { readonly keys: readonly string[] }) => keys.length > 0 };
  const readers = [async () => readJsonSync(file, how), () => readJson(file, how)];
  let dir: string;
  let file: string;
  beforeEach(() => {
    dir = fs.mkdtempSync(path.join(os.tmpdir(), "stored-json-"));
    file = path.join(dir, "file.json");
  });
  afterEach(() => fs.rmSync(dir, { recursive: true }));

  it("is undefined while it is missing", async () => {
    for (const read of readers) assert.equal(await read(), undefined);
    fs.writeFileSync(file, '{"keys":["a"]}');
    for (const read of readers) assert.deepEqual(await read(), { keys: ["a"] });
  });

  it("is named, and not quoted, if it is damaged", async () => {
    for (const text of ["", "\0\0", '{"keys":sesame}', "null", '"sesame"', "{}", '{"keys":[]}']) {
      fs.writeFileSync(file, text);
      for (const read of readers)
        await assert.rejects(read, (error) => {
          assert.doesNotMatch(inspect(error), /sesame/);
          return isDamagedFile(error) && error.message.startsWith(`${file} is damaged`);
        });
      assert.equal(readJsonIfSound(file, how), undefined);
    }
  });

  it("is named if it cannot be read, which is not taken for damage", async () => {
    fs.mkdirSync(file);
    for (const read of [...readers, async () => readJsonIfSound(file)])
      await assert.rejects(read, (error: Error) => error.message.includes(file));
  });

  it("of a volume works again after the advice of its error", async () => {
    const volumes = new Volumes(dir);
    await volumes.create("db", {});
    const record = path.join(dir, "db/volume.json");
    fs.truncateSync(record);
    const message = await volumes.list("").then(String, String);
    assert.ok(message.includes(record), message);
    fs.writeFileSync(record, /write (\S+) into it/.exec(message)?.[1] ?? "");
    assert.equal((await volumes.list(""))[0]?.path, volumes.pathOf("db"));
  });
});
