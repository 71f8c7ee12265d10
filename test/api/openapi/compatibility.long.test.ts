import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { OPENAPI, type OpenApi } from "../../../contract/routes/openapi.ts";
import { LAST_RELEASE } from "../../system/releases.ts";
import { breakingChanges } from "./breaking-changes.ts";

const GOLDEN = path.join(import.meta.dirname, "../../golden");

/** What breaks if `value` is put at a path of the document that starts with a route or a schema's name. */
function changesAfter(where: string, value: unknown): readonly string[] {
  const edited = structuredClone(OPENAPI);
  const keys = where.replace(/^\//, "/skep/v1/").split(".");
  let parent: object = where.startsWith("/") ? edited.paths : edited.components.schemas;
  for (const key of keys.slice(0, -1)) parent = Reflect.get(parent, key) as object;
  Reflect.set(parent, keys.at(-1) ?? "", value);
  return breakingChanges(OPENAPI, edited);
}

const BREAKING: readonly (readonly [where: string, value: unknown, change: string])[] = [
  ["/health", undefined, "route: removed"],
  ["/health.get.operationId", "check", "operation ID: changed"],
  ["/health.get.x-skep-role", "operator", "role: stricter"],
  ["/health.get.parameters", [], "parameters.fresh: removed"],
  ["/health.get.parameters.0.required", true, "parameters.fresh: now required"],
  ["/health.get.parameters.0.schema.type", "integer", "parameters.fresh: type changed"],
  ["/health.get.responses", { 201: {} }, "200: removed"],
  ["/health.get.responses.200.content", {}, "200: application/json removed"],
  ["/join-tokens.post.requestBody.required", true, "body: now required"],
  ["JoinTokenRequest.properties.Name", undefined, "body.Name: removed"],
  ["JoinTokenRequest.required", ["Name"], "body.Name: now required"],
  ["JoinTokenRequest.properties.Role.enum", ["worker"], "body.Role: value manager removed"],
  ["JoinTokenRequest.properties.Name.enum", ["a"], "body.Name: accepts fewer values"],
  ["JoinTokenRequest.properties.Lifetime.maximum", 9, "body.Lifetime: accepts fewer values"],
  ["Count.minimum", 1, "body.UsesMax: accepts fewer values"],
  ["KeptFile.properties.Data.contentEncoding", "hex", "body.Files[].Data: encoding changed"],
  ["Health.properties.Passed", undefined, "200.Passed: removed"],
  ["Health.required", [], "200.Findings: now optional"],
  ["Health.properties.Passed.type", ["array", "null"], "200.Passed: type changed"],
  ["NodeLoad.properties.Tasks.type", "number", "200[].Tasks: type changed"],
  ["UsagePoint.properties.CPUs", undefined, "200.Latest[].CPUs: removed"],
  ["FileProblem.properties.Line", undefined, "200.Problems[].Line: removed"],
  ["StackStep.properties.Action.enum", ["create"], "200.Steps[].Action: value keep removed"],
];

const COMPATIBLE: readonly (readonly [what: string, where: string, value: unknown])[] = [
  ["a new route", "/new", { get: {} }],
  ["a lower role", "/backup.get.x-skep-role", "viewer"],
  ["a new optional input", "JoinTokenRequest.properties.New", { type: "string" }],
  ["an input that becomes optional", "StackRequest.required", []],
  ["a new response field", "Health.properties.New", { type: "string" }],
  ["a new enum value", "ObjectChange.properties.Action.enum", ["create", "update", "new"]],
];

describe("compatibility of the OpenAPI document", () => {
  it(`breaks no client of ${LAST_RELEASE}`, () => {
    const text = fs.readFileSync(path.join(GOLDEN, LAST_RELEASE, "openapi.json"), "utf8");
    assert.deepEqual(breakingChanges(JSON.parse(text) as OpenApi, OPENAPI), []);
  });

  for (const [where, value, change] of BREAKING)
    it(`detects "${change}"`, () => {
      const changes = changesAfter(where, value);
      assert(
        changes.some((one) => one.endsWith(` ${change}`)),
        changes.join("\n"),
      );
    });

  for (const [what, where, value] of COMPATIBLE)
    it(`allows ${what}`, () => assert.deepEqual(changesAfter(where, value), []));
});
