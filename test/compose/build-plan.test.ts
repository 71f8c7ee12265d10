import assert from "node:assert/strict";
import { basename } from "node:path";
import { planBuilds } from "../../compose/build-plan.ts";
import { buildKitFeature } from "../../compose/dockerfile.ts";
import { loadText } from "./load-text.ts";

function jobsOf(services: string, dockerfiles: Record<string, string>) {
  const { builds } = loadText(`services: { ${services} }`, { build: true, isCompose: true });
  return planBuilds(builds!, ({ context }) => dockerfiles[basename(context)]);
}

/** Each job as `images<the images of those that it waits for`. */
const plan = (services: string, dockerfiles: Record<string, string> = {}): string =>
  jobsOf(services, dockerfiles)
    .map((job) => [job, ...job.after].map(({ images }) => images.join("+")).join("<"))
    .join(" ")
    .replaceAll("app-", "");

describe("a secret that only a build uses", () => {
  it("is not stored by a stack deployment that builds", () => {
    const text = "services: { a: { build: { secrets: [t] } } }\nsecrets: { t: { file: absent } }";
    assert.deepEqual(loadText(text, { build: true }).secrets, []);
  });
});

describe("the plan of builds", () => {
  it("has one job for equal builds, and separate ones for any difference", () => {
    const first = "a: { build: { args: [X=1, Y=2] } }";
    const same = "b: { build: { dockerfile: Dockerfile, args: { Y: 2, X: 1 }, tags: [t] } }";
    assert.equal(plan(`${first}, ${same}`), "a+b");
    for (const other of [
      "build: { args: [X=1, Y=3] }",
      "build: { args: [X=1, Y=2], target: t }",
      "build: { args: [X=1, Y=2], context: sub }",
      "build: { args: [X=1, Y=2] }, platform: linux/arm64",
    ])
      assert.equal(plan(`${first}, b: { ${other} }`, { project: "", sub: "" }), "a b", other);
  });

  it("puts an image before those that are made from it", () => {
    for (const a of [
      "FROM app-b",
      "from --platform=x docker.io/library/app-b:latest as one\nFROM one",
      "FROM x\nCOPY \\\n  --from=app-b / /",
      "FROM x\nRUN --mount=type=bind,from=app-b,target=/b true",
      'ARG BASE="app-b"\nFROM ${BASE}',
      "ARG GIVEN=x\nFROM app-$GIVEN",
      "ARG DOCKER_BASE=x\nFROM $DOCKER_BASE",
      "ARG PREFIX\nFROM ${PREFIX}app-b",
      'FROM "app-b"',
      "FROM app-b AS one\nFROM one AS app-b",
      "ARG TARGETARCH\nFROM app-b AS for-amd64\nFROM for-$TARGETARCH",
    ])
      assert.equal(
        plan("a: { build: { context: a, args: [GIVEN=b, DOCKER_BASE=app-b] } }, b: { build: b }", {
          a,
        }),
        "b a<b",
        a,
      );
  });

  it("follows depends_on only where the Dockerfile does not tell", () => {
    const services = "a: { build: a, depends_on: [b] }, b: { build: b }";
    assert.equal(plan(services, { a: "FROM x AS app-b\nFROM app-b", b: "" }), "a b");
    assert.equal(plan(services, { a: "FROM ${UNKNOWN%x}" }), "b a<b");
    assert.equal(plan(services), "b a<b");
  });

  it("keeps the order of the file for a base that is not known, but lets no guess win over a Dockerfile", () => {
    assert.equal(plan("a: { build: a }, b: { build: b }"), "a b<a");
    const services = "a: { build: a, depends_on: [b] }, b: { build: b }";
    assert.equal(plan(services, { b: "FROM app-a" }), "a b<a");
  });

  it("does not pull over a base that it has just built, and names what else is not pulled", () => {
    const services =
      "a: { build: { context: a, pull: true } }, b: { build: { context: b, pull: true } }";
    const jobs = jobsOf(services, { a: "FROM app-b\nCOPY --from=tool / /", b: "FROM x" });
    assert.deepEqual(
      jobs.map(({ build, warnings }) => [build.options, warnings]),
      [
        [["--pull"], []],
        [[], ["tool is not pulled for a, because that would replace app-b too."]],
      ],
    );
  });

  it("counts only the stages that a target needs", () => {
    const project = "FROM x AS c\nFROM app-c AS b\nFROM app-b AS a";
    const services = ["c", "a", "b"].map((key) => `${key}: { build: { target: ${key} } }`);
    assert.equal(plan(services.join(), { project }), "c b<c a<b");
  });

  it("builds a service that is a context, even from another profile", () => {
    const services =
      'a: { build: { additional_contexts: { x: "service:b" } } }, b: { build: b, profiles: [p] }';
    assert.equal(plan(services), "b a<b");
    assert.deepEqual(jobsOf(services, {})[1]!.build.options, [
      "--build-context=x=docker-image://app-b",
    ]);
  });

  it("lets different builds of one name take turns, and survives a circle", () => {
    const [services, files] = [
      "a: { build: a, image: i }, b: { build: b, image: i }",
      { a: "", b: "" },
    ];
    assert.equal(plan(services, files), "i i<i");
    assert.match(jobsOf(services, files)[1]!.warnings.join(), /name i\. .* get that of b/);
    const circle = { a: "FROM app-b", b: "FROM app-a" };
    assert.equal(plan("a: { build: a }, b: { build: b }", circle), "b a<b");
  });
});

describe("what a Dockerfile needs BuildKit for", () => {
  it("is found", () => {
    for (const [text, feature] of Object.entries({
      "# syntax=example/other:1\nFROM a": "the syntax example/other:1",
      "FROM a\nRUN cat <<-'END' >x\nEND": "RUN with a here-document",
      "FROM a\r\nrun \\\r\n# why\r\n --mount=type=cache,target=/c x": "RUN --mount",
      "FROM a\nCOPY --chown=1 --link a b": "COPY --link",
      "FROM a\nADD https://example.org/a.git#v1 /a": "ADD of a Git repository",
      "FROM a\nARG TARGETARCH": "the argument TARGETARCH",
      "FROM --platform=$BUILDPLATFORM a": "the argument BUILDPLATFORM",
    }))
      assert.equal(buildKitFeature(text), feature);
  });

  it("is not seen in what the legacy builder gets right", () => {
    const text = `# syntax=docker/dockerfile:1
FROM --platform=linux/amd64 a
# syntax=late, RUN --mount
ARG TARGETARCH=amd64
COPY --from=b --chown=1 a b
RUN echo $((1<<2)) "a <<EOF b" && cat <<<word && tool --mount=x
HEALTHCHECK --interval=1s CMD true`;
    assert.equal(buildKitFeature(text), undefined);
  });
});
