import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";

const ROOT = path.join(import.meta.dirname, "../../..");

/** The stored fields that say where data is: of copies, directories, tasks, and of the nodes' reports on paths. */
const FIELDS = new RegExp(
  [
    String.raw`\b(?:VolumeCopyState|lostAtMs|restoredVersion|hasGoneBack)\b`,
    String.raw`\b(?:shareNodeIds|writtenNodes|hasOutdatedDirectories|recordedImageVolumes|volumeUse)\b`,
    String.raw`\borigin\??\.leftVolumes\b|\bview\.directory\b|\.directory\(|\.binds\b|\breportOn\b`,
  ].join("|"),
  "g",
);

/** Other types have fields with these names, so they count only in files that deal with copies. */
const COMMON_NAMES = /\b(?:claims|hasLeft|isPresent|instanceId)\b|\.generation\b/g;
const DEALS_WITH_COPIES =
  /\b[vV]olumeCopy\b|model\/data\/(?:copy-state|locator|volume-copies)|records\//;

/** Besides the lookup, those who write the fields, index them or show them. */
const ALLOWED = [
  "model/data/",
  "manager/volumes/records/",
  "manager/volumes/choose-directory.ts",
  "manager/orchestrator/directory-records.ts",
  "manager/store/directory-record.ts",
  "manager/store/volume-lookup.ts",
  "manager/store/schema.ts",
  "api/translate/",
];

function fieldsIn(source: string): readonly string[] {
  const code = source.replaceAll(/\/\*.*?\*\/|\/\/.*?$/gms, "");
  const common = DEALS_WITH_COPIES.test(code) ? code.match(COMMON_NAMES) : null;
  return [...new Set([...(code.match(FIELDS) ?? []), ...(common ?? [])])];
}

describe("the fields that say where data is", () => {
  it("are read only by model/data and by their writers", () => {
    const files = execFileSync(
      "git",
      ["ls-files", "-co", "--exclude-standard", "manager", "model", "api", "node"],
      { cwd: ROOT },
    )
      .toString()
      .split("\n")
      .filter((file) => file.endsWith(".ts") && fs.existsSync(path.join(ROOT, file)));
    const readers = files
      .map((file) => ({ file, fields: fieldsIn(fs.readFileSync(path.join(ROOT, file), "utf8")) }))
      .filter(({ fields }) => fields.length > 0);
    const isIn = (place: string, { file }: { file: string }) => file.startsWith(place);
    assert.deepEqual(
      readers.filter((one) => !ALLOWED.some((place) => isIn(place, one))),
      [],
    );
    assert.deepEqual(
      ALLOWED.filter((place) => !readers.some((one) => isIn(place, one))),
      [],
    );
  });

  it("are found however they are read", () => {
    assert.deepEqual(fieldsIn("const { hasGoneBack } = record; // lostAtMs"), ["hasGoneBack"]);
    assert.deepEqual(fieldsIn("view.volumeCopy.get(id)?.claims"), ["claims"]);
    assert.deepEqual(fieldsIn("task.origin?.leftVolumes"), ["origin?.leftVolumes"]);
    assert.deepEqual(fieldsIn("token.claims"), []);
  });
});
