import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { Changes } from "./changes.ts";

describe("the changes that the watch mode sees", () => {
  let root: string;
  let changes: Changes;
  let saves = 0;

  function git(...args: readonly string[]): void {
    const user = ["-c", "user.name=A", "-c", "user.email=a@example.com"];
    execFileSync("git", [...user, ...args], { cwd: root, env: { PATH: process.env["PATH"] } });
  }

  /** Saves as editors do: another file takes its place. */
  function save(file: string, text: string): void {
    const target = path.join(root, file);
    fs.mkdirSync(path.dirname(target), { recursive: true });
    fs.writeFileSync(`${target}~`, text);
    fs.utimesSync(`${target}~`, ++saves, saves);
    fs.renameSync(`${target}~`, target);
  }

  beforeEach(() => {
    root = fs.mkdtempSync(path.join(tmpdir(), "skep-watch-"));
    changes = new Changes(root);
    save(".gitignore", "ignored/");
    for (const file of ["a.ts", "b.ts", "c.ts"]) save(file, "committed");
    git("init", "--quiet");
    git("add", ".");
    git("commit", "--quiet", "--message", "first");
  });
  afterEach(() => fs.rmSync(root, { recursive: true }));

  it("begin with what is uncommitted: edited, staged, removed, or new in a new folder", () => {
    save("a.ts", "edited");
    git("mv", "b.ts", "moved.ts");
    save("new/földer/with blank.ts", "new");
    save("ignored/built.js", "new");
    const expected = ["a.ts", "b.ts", "moved.ts", "new/földer/with blank.ts"];
    assert.deepEqual([changes.take().toSorted(), changes.take()], [expected, []]);
  });

  it("include each save, also one that restores the committed text", () => {
    for (const text of ["first", "again", "committed"]) {
      save("a.ts", text);
      assert.deepEqual([changes.take(), changes.take()], [["a.ts"], []], text);
    }
  });

  it("do not include a commit", () => {
    save("a.ts", "edited");
    changes.take();
    git("commit", "--quiet", "--all", "--message", "second");
    assert.deepEqual(changes.take(), []);
  });
});
