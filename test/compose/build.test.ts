import assert from "node:assert/strict";
import { errorWith } from "../assert-error.ts";
import { loadText } from "./load-text.ts";

const load = (service: string) =>
  loadText(`services:\n  Web: ${service}\n`, { build: true, variables: { TOKEN: "secret" } });

describe("build in a Compose file", () => {
  it("names the image as Compose does, unless the service has one", () => {
    const stack = load("{ build: ./web }");
    const build = {
      key: "Web",
      image: "app-web",
      context: "/project/web",
      options: [],
      variables: {},
    };
    assert.deepEqual([stack.builds, stack.warnings], [[build], []]);
    assert.equal(stack.services[0]?.TaskTemplate.ContainerSpec?.Image, "app-web");
    assert.equal(load("{ build: ., image: shop:1 }").builds?.[0]?.image, "shop:1");
  });

  it("finds each additional context beside the file that names it", () => {
    const base = "services: { b: { build: { context: ., additional_contexts: [one=x] } } }";
    const web =
      "{ extends: { file: sub/base.yml, service: b }, build: { additional_contexts: [two=x] } }";
    const files = { "/project/sub/base.yml": base };
    const stack = loadText(`services: { web: ${web} }`, { build: true, isCompose: true, files });
    assert.deepEqual(stack.builds?.[0]?.options, [
      "--build-context=one=/project/sub/x",
      "--build-context=two=/project/x",
    ]);
  });

  it("is suggested for a service that has a build section but no image", () => {
    assert.throws(
      () => loadText("services:\n  web: { build: . }\n"),
      /needs an image: .*stack deploy --build/,
    );
  });

  it("keeps build argument values off the command line, unless the variable would affect docker itself", () => {
    const args = "[TOKEN, UNSET, A=b, DOCKER_HOST=x]";
    const [build] = load(`{ build: { dockerfile: Other, target: last, args: ${args} } }`).builds!;
    assert.deepEqual(build?.variables, { TOKEN: "secret", A: "b" });
    assert.deepEqual(build.options, [
      "--file=/project/Other",
      "--target=last",
      "--build-arg=TOKEN",
      "--build-arg=A",
      "--build-arg=DOCKER_HOST=x",
    ]);
  });

  it("reads ssh in each form, with paths beside the file", () => {
    const options = (ssh: string) => load(`{ build: { ssh: ${ssh} } }`).builds![0]!.options;
    assert.deepEqual(options("[default, a=key]"), ["--ssh=default", "--ssh=a=/project/key"]);
    assert.deepEqual(options("{ default: null, a: key }"), options("[default, a=key]"));
  });

  it("neither stores nor demands a secret that only a build uses", () => {
    const text = `services: { web: { build: { secrets: [a, b] } }, tool: { build: { secrets: [c] }, profiles: [p] } }
secrets: { a: { environment: A }, c: { environment: A }, b: { environment: UNSET } }`;
    const stack = loadText(text, { build: true, isCompose: true, variables: { A: "hush" } });
    assert.deepEqual([stack.secrets, stack.warnings], [[], []]);
    assert.doesNotMatch(JSON.stringify({ ...stack, builds: [] }), /hush/);
  });

  it("takes the platform from .env, unless the service names one", () => {
    const text = "services: { a: { build: . }, b: { build: ., platform: linux/amd64 } }";
    const files = { "/project/.env": "DOCKER_DEFAULT_PLATFORM=linux/arm64" };
    const platforms = loadText(text, { build: true, files }).builds!.map((one) => one.platform);
    assert.deepEqual(platforms, ["linux/arm64", "linux/amd64"]);
  });

  it("refuses services that are each other's contexts", () => {
    const on = (key: string) => `{ build: { additional_contexts: { x: "service:${key}" } } }`;
    assert.throws(
      () => loadText(`services: { a: ${on("b")}, b: ${on("a")} }`, { build: true }),
      errorWith({
        reason: "dependency-cycle",
        field: "services.b.build.additional_contexts",
        mentions: ["service:a"],
      }),
    );
  });

  it("accepts attestations that are switched off", () => {
    const off = load("{ build: { context: ., provenance: false, sbom: 'false' } }");
    assert.deepEqual(off.builds, load("{ build: { context: . } }").builds);
    assert.throws(
      () => load("{ build: { provenance: mode=max } }"),
      /provenance.*unless it is false/,
    );
  });

  it("rejects unsupported build options", () => {
    assert.throws(() => load("{ build: { sbom: true } }"), /sbom.*does not support/);
    assert.throws(() => load("{ build: { secrets: [a] } }"), /define a under the top-level/);
    assert.throws(() => load("{ build: { platforms: [a, b] } }"), /for one platform/);
    assert.throws(() => load("{ build: { contxt: . } }"), /contxt/);
  });

  it("only causes a warning without --build", () => {
    const { warnings } = loadText("services:\n  web: { image: a, build: { secrets: [a] } }\n");
    assert.match(JSON.stringify(warnings), /stack deploy --build/);
  });
});
