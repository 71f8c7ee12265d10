import assert from "node:assert/strict";
import fs from "node:fs";
import { OPENAPI, resolved, type Schema } from "../../../contract/routes/openapi.ts";
import { generate } from "../../../tools/openapi/main.ts";
import { checkResponse } from "./check-response.ts";

type Keywords = Readonly<Record<string, readonly string[]>>;

const OPERATIONS = Object.values(OPENAPI.paths).flatMap((methods) => Object.values(methods));
const ANNOTATIONS = ["type", "description", "deprecated", "format"];

/** The keywords that api/route-input.ts applies, by type. */
const PLAIN_STRING: Keywords = { string: [] };
const IN_QUERY: Keywords = {
  string: ["enum"],
  boolean: [],
  integer: ["minimum", "maximum"],
  array: ["items"],
};
const IN_LIST: Keywords = { string: [], object: ["properties", "required"] };
const IN_BODY: Keywords = {
  string: ["enum", "contentEncoding"],
  boolean: [],
  number: [],
  integer: ["minimum"],
  array: ["items"],
  object: ["properties", "required", "additionalProperties"],
};

function assertDecodable(at: string, given: Schema, keywords: Keywords): void {
  const schema = resolved(given);
  // The translator of service specs decodes those.
  if (given.$ref?.endsWith("/ServiceRequest")) return;
  const known = keywords[String(schema.type)] ?? assert.fail(`${at}: unsupported type`);
  const only = (one: Schema, allowed: readonly string[]): void => {
    for (const key of Object.keys(one))
      assert([...ANNOTATIONS, ...allowed].includes(key), `${at}: ${key} would be ignored`);
  };
  only(schema, known);
  if (given.$ref) only(given, ["$ref"]);
  assert.equal(schema.minimum ?? 0, 0, `${at}: the only supported minimum is 0`);
  if (schema.items)
    assertDecodable(`${at}[]`, schema.items, keywords === IN_QUERY ? PLAIN_STRING : IN_LIST);
  if (schema.additionalProperties) {
    only(schema, ["additionalProperties"]);
    assertDecodable(`${at}[]`, schema.additionalProperties, PLAIN_STRING);
  }
  for (const [name, field] of Object.entries(schema.properties ?? {}))
    assertDecodable(`${at}.${name}`, field, IN_BODY);
}

describe("the OpenAPI document", () => {
  it("and the API reference match the route table", () => {
    for (const [file, text] of generate())
      assert(fs.readFileSync(file, "utf8") === text, `${file} is outdated: npm run codegen`);
  });

  it("has unique operation IDs", () => {
    const ids = OPERATIONS.map(({ operationId }) => operationId);
    assert.deepEqual(ids, [...new Set(ids)]);
  });

  it("describes requests only with what the server can decode", () => {
    for (const { operationId: id, parameters, requestBody } of OPERATIONS) {
      for (const { name, schema } of parameters) assertDecodable(`${id}?${name}`, schema, IN_QUERY);
      const body = requestBody?.content["application/json"]?.schema;
      // The translator of service specs decodes that body.
      if (!body || id === "planService") continue;
      assertDecodable(id, body, { object: ["properties", "required"] });
      // Only strings and lists are checked for presence.
      const { properties = {}, required = [] } = resolved(body);
      for (const name of required)
        assert.match(
          String(resolved(properties[name] ?? {}).type),
          /^(string|array)$/,
          `${id}.${name}`,
        );
    }
  });
});

describe("the check of responses", () => {
  const load = { ID: "n1", Tasks: 1, NanoCPUs: 0, MemoryBytes: 0 };
  const headers = { "content-type": "application/json" };

  for (const [what, status, change, error] of [
    ["an undocumented field", 200, { Extra: 1 }, /additional properties.*Extra/],
    ["a missing field", 200, { ID: undefined }, /required property 'ID'/],
    ["a wrong type", 200, { Tasks: 0.5 }, /Tasks must be integer/],
    ["an undocumented status", 201, {}, /status 201/],
  ] as const)
    it(`fails for ${what}`, () => {
      const reply = { status, headers, text: JSON.stringify([{ ...load, ...change }]) };
      assert.throws(() => checkResponse("GET", "/v1.47/skep/v1/nodes/load?a=b", reply), error);
    });
});
