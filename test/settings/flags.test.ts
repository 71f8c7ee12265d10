import assert from "node:assert/strict";
import { perform } from "./stage.ts";

describe("settings: flags that need another, or exclude one", () => {
  for (const [line, refusal] of [
    [
      "service update --rollback --image redis web",
      /may not be combined with --rollback: give --image/,
    ],
    ["service exec --slot 2 t1 date", /t1 is a task/],
    ["backup files --overwrite web /data", /need --restore/],
    ["backup files --restore --tar - web /data", /either --restore or --tar/],
    ["backup files --restore web", /name the file or folder/],
    ["service rebalance --max-moves 0", /--max-moves must be above 0/],
    ["service inspect --pretty --format json web", /exclude each other/],
    ["history --verify --kind node", /exclude each other/],
    ["stack deploy --plan --planned 1 shop", /exclude each other/],
    ["stack ls --filter id=a", /invalid filter 'id'/],
    ["join-token --rotate create", /--rotate before create has no effect/],
    ["-H tcp://a.test:1 uninstall --dry-run --root DIR", /changes the machine that it runs on/],
    ["install --context prod --dry-run --root DIR", /changes the machine that it runs on/],
  ] as const)
    it(`refuses swarm ${line}`, async () => {
      const { status, text } = await perform(line);
      assert.notEqual(status, 0);
      assert.match(text, refusal);
      assert.doesNotMatch(text, /^(POST|DELETE)/m);
    });

  it("filters the tasks of a service, a stack or a node by the same key", async () => {
    for (const [line, ids] of [
      ["service ps -q --filter service=db web", []],
      ["stack ps -q --filter service=db shop", []],
      ["node ps -q --filter node=bb alpha", []],
      ["node ps -q --filter node=self alpha", ["t1"]],
    ] as const) {
      const { status, text } = await perform(line);
      assert.deepEqual([status, text.match(/(?<=^(out: )?)t\d/gm) ?? []], [0, ids], line);
    }
  });

  it("edits the networks of a service that specifies them outside its template", async () => {
    const { text } = await perform("service update -d --network-add front db");
    assert.match(text, /^POST .*Networks:\[{Target:beside},{Target:n1/m);
  });
});
