import assert from "node:assert/strict";
import { JsonObject } from "../../../api/json-object.ts";
import { readInput, type RouteInput } from "../../../api/route-input.ts";
import type { RouteKey } from "../../../contract/routes/table.ts";

const TOKEN = "POST /skep/v1/join-tokens";
const STACK = "POST /skep/v1/stacks/:name";
const CHANGES = "GET /skep/v1/changes";
const PUSH = "POST /skep/v1/images/push";

/** `input` is a query or a body. */
function read<K extends RouteKey>(key: K, input: string | object, params = {}): RouteInput<K> {
  const [query, body] = typeof input === "string" ? [input, {}] : ["", input];
  return readInput(key, {
    params,
    query: new URLSearchParams(query),
    body: new JsonObject(body),
  }) as RouteInput<K>;
}

const REFUSED: readonly (readonly [RouteKey, string | object, RegExp])[] = [
  [TOKEN, { Name: 1 }, /Name must be a string/],
  [TOKEN, { Lifetime: 0.5 }, /Lifetime must be a 64-bit integer/],
  [TOKEN, { UsesMax: -1 }, /UsesMax must be an unsigned/],
  [TOKEN, { From: "a" }, /From must be a list/],
  [TOKEN, { From: [1] }, /From must be a list of strings/],
  [TOKEN, { Labels: { a: 1 } }, /Labels must be an object of strings/],
  [TOKEN, { Role: "Worker" }, /invalid Role: "Worker": use worker, manager/],
  [STACK, { Prune: "true" }, /Prune must be true or false/],
  [STACK, { Files: [{}, { Path: 1 }] }, /Files\[1\]\.Path must be a string/],
  [STACK, { Files: [{ Data: "a!" }] }, /illegal base64 data at input byte 1/],
  [PUSH, { Name: null }, /Name is required/],
  [PUSH, { Name: "a", Upload: [] }, /Upload must be an object/],
  [CHANGES, "limit=-1", /invalid limit "-1": use a whole number/],
  [CHANGES, "limit=1000000000", /up to 999999999/],
  ["DELETE /skep/v1/volumes/:name", "runtime=vm", /use docker, process/],
  ["POST /skep/v1/tasks/:id/dial", "port=", /port is required/],
];

describe("validation of requests", () => {
  it("matches field names in any case, and keeps the case of map keys", () => {
    const { body } = read(TOKEN, { name: "a", LABELS: { Key: "b" }, usesmax: 2, role: "manager" });
    assert.deepEqual(
      [body.Name, body.Labels, body.UsesMax, body.Role],
      ["a", { Key: "b" }, 2, "manager"],
    );
  });

  it("decodes null and absent fields as empty, and drops unknown ones", () => {
    const { body } = read(TOKEN, { Name: null, Labels: null, UsesMax: null, From: null, New: 1 });
    assert.deepEqual(body, {
      Name: "",
      Labels: {},
      Role: "",
      Availability: "",
      Lifetime: 0,
      UsesMax: 0,
      From: [],
    });
    assert.equal(read(PUSH, { Name: "a", Upload: null }).body.Upload, undefined);
  });

  it("accepts an empty file without Data, as Go's omitempty sends it", () => {
    const { body } = read(STACK, { Files: [{ path: ".env" }], ComposeFiles: ["a"] });
    assert.deepEqual(body.Files, [{ Path: ".env", Data: "" }]);
  });

  it("decodes the numbers, lists and booleans of a query", () => {
    assert.equal(read(CHANGES, "limit=999999999").query.limit, 999_999_999);
    assert.deepEqual(read("GET /skep/v1/moves", "services=a,,b").query.services, ["a", "b"]);
    for (const text of ["1", "true", "True", "yes"])
      assert.equal(read(CHANGES, `verify=${text}`).query.verify, true, text);
    for (const text of ["", "0", "f", "False", "no", "off"])
      assert.equal(read(CHANGES, `verify=${text}`).query.verify, false, text);
    assert.throws(() => read(CHANGES, "verify=maybe"), {
      status: 400,
      message: /use true or false/,
    });
  });

  it("refuses an empty path parameter, which is a prefix of every ID", () => {
    assert.equal(read("DELETE /skep/v1/tasks/:id", "", { id: "a" }).id, "a");
    assert.throws(() => read("DELETE /skep/v1/tasks/:id", "", { id: "" }), { status: 404 });
  });

  for (const [key, input, message] of REFUSED)
    it(`refuses ${JSON.stringify(input)}`, () => {
      assert.throws(() => read(key, input), { status: 400, message });
    });
});
