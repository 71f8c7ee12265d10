import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { inOrder } from "../../contract/views/dependencies.ts";
import { DEPENDS_LABEL } from "../../contract/api/labels.ts";
import { nameless } from "../../contract/api/image-archive.ts";
import { END, tarMember } from "../../contract/volume-archive/tar-blocks.ts";
import { errorWith } from "../assert-error.ts";
import { BOMBS, LARGE_STACKS, times } from "./large-stacks.ts";
import { anImage, readCompose, readImage, readTemplate } from "./parsers.ts";

describe("a small Compose file that expands beyond a limit is rejected with that limit", () => {
  for (const [name, [files, why]] of Object.entries(BOMBS))
    it(name, () => assert.throws(() => readCompose(files), errorWith({ code: "invalid", ...why })));
});

describe("a Compose file within the limits", () => {
  const read = (text: string) => readCompose({ "compose.yaml": text });

  it("may be nested 100 levels deep, and no more", () => {
    const nested = (levels: number): string =>
      `services: {a: {image: x}}\nx-a: ${"[".repeat(levels - 1)}a${"]".repeat(levels - 1)}`;
    assert.equal(read(nested(100)).services.length, 1);
    assert.throws(() => read(nested(101)), /nested more than 100 levels deep/);
  });

  it("passes fields down a chain of 100 extended services, in either order", () => {
    const lines = [
      "  s0: {image: x}",
      ...times(100, (i) => `  s${i + 1}: {extends: s${i}}`, "\n").split("\n"),
    ];
    for (const ordered of [lines, lines.toReversed()]) {
      const { services } = read(`services:\n${ordered.join("\n")}`);
      assert.deepEqual(
        services.map(({ TaskTemplate }) => TaskTemplate.ContainerSpec?.Image),
        Array(101).fill("x"),
      );
    }
  });

  it("orders its services, however long the chain of dependencies is", () => {
    const { services } = readCompose(LARGE_STACKS["depends-on"]?.make(3) ?? {});
    assert.deepEqual(
      inOrder(services, (spec) => spec).map(({ Name }) => Name),
      ["app_s3", "app_s2", "app_s1", "app_s0"],
    );
    const names = Array.from({ length: 20_000 }, (_, index) => String(index));
    const ordered = inOrder(names, (Name) => ({
      Name,
      Labels: { [DEPENDS_LABEL]: String(Number(Name) + 1) },
      TaskTemplate: {},
    }));
    assert.deepEqual(ordered, names.toReversed());
  });

  it("reports each duplicate key, including a second merge key", () => {
    assert.throws(
      () => read("x-a: &a {b: 1, 'b': 2}\nx-b: {<<: *a, <<: *a}"),
      /1:16: duplicate key.*\n.*2:15: duplicate key/,
    );
  });

  it("does not treat inherited JavaScript properties as variables", () => {
    const [service] = read("services: {a: {image: x, user: '${constructor:-b}'}}").services;
    assert.equal(service?.TaskTemplate.ContainerSpec?.User, "b");
  });
});

describe("a template that would exhaust the stack, the memory or the time is refused", () => {
  const loops = (depth: number, body: string): string =>
    `${"{{range $.Service.Labels}}".repeat(depth)}${body}${"{{end}}".repeat(depth)}`;
  const cases = {
    "a variable that doubles": [
      `{{$a := "a"}}${"{{$a = print $a $a}}".repeat(40)}`,
      /never seems to end/,
    ],
    "a long separator": [
      `{{join "${"a".repeat(100_000)}"${" 1".repeat(900)}}}`,
      /more than 4194304 characters/,
    ],
    "loops that print nothing": [loops(30, ""), /never seems to end/],
    "many arguments": [`{{print${" 1".repeat(1_000)}}}`, /more than 1000 words/],
  } as const;
  for (const [name, [text, message]] of Object.entries(cases))
    it(name, () => assert.throws(() => readTemplate(text), { code: "invalid", message }));
});

describe("the archive of an image", () => {
  it("is read from a chunk with thousands of headers", async () => {
    const headers = Array<Buffer>(2_000).fill(tarMember("x", "x", Buffer.from("6 a=b\n")));
    const passed = await buffer(nameless(Readable.from([Buffer.concat([...headers, END])])));
    assert.deepEqual(passed, END);
  });

  it("is refused if it ends between two files", async () => {
    await assert.rejects(
      readImage(anImage(1).subarray(0, -END.length)),
      /the archive is incomplete/,
    );
  });

  it("fails with the error of its source", async () => {
    const [source, error] = [new Readable({ read() {} }), new Error("the connection broke")];
    const passed = buffer(nameless(source));
    source.destroy(error);
    await assert.rejects(passed, error);
  });
});
