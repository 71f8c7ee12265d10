import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import fs from "node:fs";
import { join } from "node:path";
import { Duplex } from "node:stream";
import type { Passthrough } from "../../api/local/passthrough.ts";
import { nodeImageJson } from "../../api/translate/data.ts";
import type { Context } from "../../cli/context.ts";
import { runProgram } from "../../cli/program.ts";
import type { Api, Call } from "../../client/api.ts";
import { imageOf } from "../../contract/views/images.ts";
import type { KeptImage } from "../../contract/api/data-types.ts";
import { nameIn } from "../../contract/api/image.ts";
import type { Node } from "../../contract/api/types.ts";
import type { BuildRequest, PushRequest } from "../../contract/api/request-types.ts";
import { SwarmError } from "../../lib/errors.ts";
import { encodeFrame, EXEC_FRAMES } from "../../lib/frames.ts";
import { splitWords } from "../../lib/words.ts";
import { make } from "../../proto/codec.ts";
import type { NodeImage } from "../../proto/generated.ts";
import { assertMentions } from "../assert-error.ts";
import { openComposeRig, type ComposeRig } from "./compose-rig.ts";
import { contextOf, assertEnding, type Ending } from "./harness.ts";

/**
 * Builds the image whose id is in the file `source`, and records its builds and pushes. Like containerd's store, it does
 * not know the id that it writes to `--iidfile`. With the file `moved`, the names are those of that image.
 */
const DOCKER = `#!/bin/sh
read id <"$DIR/source"
case $1 in
  push|tag) echo "$* " >>"$DIR/calls" ;;
  build)
    for one; do case $one in
      --iidfile=*) echo sha256:config >"\${one#*=}" ;;
      --metadata-file=*) echo '{"containerimage.digest": "'$id'"}' >"\${one#*=}"; hasMetadata=1 ;;
      *) printf '%s ' "$one" >>"$DIR/calls" ;;
    esac; done
    [ "$hasMetadata" ] || for one; do case $one in --iidfile=*) echo $id >"\${one#*=}" ;; esac; done
    echo "$TOKEN$SKEP_BUILD_SECRET_0$BUILDX_BUILDER$SSH_KEY" >>"$DIR/calls"; echo "BuildKit=$DOCKER_BUILDKIT" >&2; [ ! -e "$DIR/broken" ] ;;
  buildx) echo "Driver: docker-container"; [ ! -e "$DIR/legacy" ] ;;
  image)
    [ "$4" != sha256:config ] || exit 1
    [ "$4" = $id ] || [ ! -e "$DIR/moved" ] || read id <"$DIR/moved"
    echo '[{"Id":"'$id'","Os":"linux","Architecture":"amd64","RootFS":{}}]'; [ $# = 4 ] ;;
  version) echo " Context: desk"; [ ! -e "$DIR/arm" ] || echo " OS/Arch: linux/arm64"; [ ! -e "$DIR/no-engine" ] ;;
esac`;

const idOf = (text: string): string => `sha256:${createHash("sha256").update(text).digest("hex")}`;

describe("the images of a project", function () {
  this.timeout(30_000);
  let rig: ComposeRig;
  /** The node's images and the registry's digests, by name. */
  let tags: Map<string, { ID: string; TaggedAt: string }>;
  let registry: Map<string, string>;
  let nodeBuilds: BuildRequest[];
  let isAdmin: boolean;
  /** The ID of an image that the node no longer has. */
  let lost: string;
  /** The swarm's records of images, and the nodes that do not answer. */
  let kept: KeptImage[];
  let silent: string[];

  beforeEach(async () => {
    rig = await openComposeRig();
    [tags, registry, nodeBuilds, isAdmin] = [new Map(), new Map(), [], true];
    [lost, kept, silent] = ["", [], []];
    rig.write("docker", DOCKER, 0o755);
    rig.write("calls", "");
    source("one");
    rig.cluster.images = copiesOf;
    rig.cluster.passthrough = engine as Passthrough;
  });
  afterEach(() => rig.close());

  /** The manager's engine, which only asks the registry. */
  const engine: Pick<Passthrough, "glance" | "call" | "greet"> = {
    greet: async () => {},
    glance: async () => "none",
    async call({ path }) {
      const [, name = ""] = /^\/distribution\/(.*)\/json$/.exec(path) ?? [];
      const digest = registry.get(decodeURIComponent(name));
      if (!digest) return { status: 404, body: { message: "manifest unknown" } };
      return { status: 200, body: { Descriptor: { digest } } };
    },
  };

  function copiesOf(reference: string): readonly NodeImage[] {
    const [tag = "", id] = reference.split("@");
    const tagged = id === lost ? undefined : tags.get(nameIn(tag));
    if (!tagged) return [];
    const fields = { id: id ?? tagged.ID, taggedAtMs: Date.parse(tagged.TaggedAt) };
    return [make("NodeImage", { ...fields, nodeId: "a", os: "linux", architecture: "amd64" })];
  }

  function withImages(api: Api): Api {
    const request = async (call: Call): Promise<unknown> => {
      const [, name] = /^\/distribution\/(.*)\/json$/.exec(call.path) ?? [];
      if (name) {
        const digest = registry.get(decodeURIComponent(name));
        if (!digest) throw new SwarmError("not-found", "manifest unknown");
        return { Descriptor: { digest } };
      }
      if (call.path === "/nodes") {
        const nodes = (await api.request(call)) as readonly Node[];
        const Platform = { OS: "linux", Architecture: "x86_64" };
        const Description = { Hostname: "builder", Platform };
        return nodes.map((node) => ({
          ...node,
          ID: "a",
          Description: { ...node.Description, ...Description },
        }));
      }
      if (call.path === "/skep/v1/images/kept") return kept;
      if (call.path !== "/skep/v1/images") return api.request(call);
      const Images = copiesOf(String(call.query?.["reference"])).map(nodeImageJson);
      return { Images, SkippedNodes: silent.map((NodeID) => ({ NodeID })) };
    };
    const upgrade = async ({ body }: Call): Promise<Duplex> => {
      const { Name, Upload } = body as PushRequest;
      if (!Upload && !isAdmin) throw new SwarmError("denied", "for admins");
      if (!Upload) nodeBuilds.push(body as BuildRequest);
      if (!Upload && Name.endsWith("broken")) throw new SwarmError("failed-precondition", "exit 1");
      const ID = Upload?.ID ?? idOf("three");
      const more = (body as BuildRequest).Options?.flatMap(
        (one) => /^--tag=(.*)/.exec(one)?.[1] ?? [],
      );
      for (const name of [Name, ...(more ?? [])])
        tags.set(nameIn(name), { ID, TaggedAt: new Date().toISOString() });
      const socket = new Duplex({ read() {}, write: (_, __, done) => done() });
      const steps = [
        ...(Upload ? [] : [{ Step: "build", Subject: Name, Node: "builder", Done: 0, Total: 0 }]),
        { Step: "pushed", Subject: ID },
      ];
      for (const step of steps)
        socket.push(encodeFrame(EXEC_FRAMES.progress, Buffer.from(JSON.stringify(step))));
      if (!Upload && Name === "shop-web" && fs.existsSync(join(rig.root, "moved")))
        tags.set(nameIn("shop-base"), { ID: idOf("two"), TaggedAt: new Date().toISOString() });
      socket.push(encodeFrame(EXEC_FRAMES.exit, Buffer.from("0")));
      return socket;
    };
    return { ...api, request: request as Api["request"], upgrade };
  }

  async function compose(line: string, expected: Ending = 0): Promise<string> {
    const file = join(rig.root, rig.file);
    const SWARM_HOST = rig.cluster.server.addresses[0]!;
    const env = { SWARM_HOST, PATH: rig.root, DIR: rig.root, FROM_SHELL: "x" };
    let said = "";
    const plain = contextOf(
      undefined,
      { env, files: { [file]: fs.readFileSync(file) } },
      (_, text) => (said += text),
    );
    const connect: Context["connect"] = async (...given) =>
      withImages(await plain.connect(...given));
    const [first = "", ...rest] = splitWords(line);
    const words = first === "up" ? ["up", "--no-wait", "-f", file] : ["compose", "-f", file, first];
    const outcome = await runProgram([...words, ...rest], { ...plain, connect });
    return assertEnding({ ...outcome, out: said, err: "" }, expected);
  }
  const source = (text: string): void => rig.write("source", `${idOf(text)}\n`);
  function calls(): string {
    const text = fs.readFileSync(join(rig.root, "calls"), "utf8");
    rig.write("calls", "");
    return text;
  }
  /** `service=source` for each deployed service. */
  async function deployed(): Promise<string> {
    const all = (await rig.specs()).map((spec) => {
      const text = ["one", "two", "three"].find((one) => imageOf(spec).endsWith(idOf(one)));
      return `${spec.Name}=${text}`;
    });
    return all.toSorted().join(" ");
  }

  it("are built again by a plain up once no node has them, and not while their node is silent", async () => {
    rig.project("  web: { build: . }");
    await compose("up");
    kept = [{ Image: imageOf((await rig.specs())[0]!), ID: idOf("one"), NodeIDs: ["a"] }];
    source("two");
    assert.match(await compose("up"), /Keeping the image of shop_web/);
    assert.match(await compose("up --plan"), /shop_web\. A plan does not show new code/);
    [lost, silent] = [idOf("one"), ["a"]];
    assert.match(await compose("up"), /Keeping the image of shop_web/);
    silent = ["b"];
    assert.match(await compose("up"), /No node has the image of shop_web any more/);
    assert.equal(await deployed(), "shop_web=two");
  });

  it("are deployed by the next up after a build, but not again after a rollback", async () => {
    rig.project("  web: { build: . }");
    await compose("up");
    source("two");
    await compose("build");
    assert.equal(await deployed(), "shop_web=one");
    calls();
    assert.match(await compose("up"), /Using the build of .* for shop_web/);
    assert.equal(await deployed(), "shop_web=two");
    await rig.swarm("service rollback -d shop_web");
    await compose("up");
    assert.deepEqual([await deployed(), calls()], ["shop_web=one", ""]);
    await compose("build");
    await compose("up");
    assert.equal(await deployed(), "shop_web=two");
  });

  it("reach each service of a shared image in its own turn, and no other project", async () => {
    rig.project("  web: { build: ., image: app }\n  worker: { image: app }");
    await compose("up");
    source("two");
    await compose("-p staging build");
    await compose("up");
    assert.equal(await deployed(), "shop_web=one shop_worker=one");
    source("three");
    await compose("build");
    await compose("up web");
    assert.equal(await deployed(), "shop_web=three shop_worker=one");
    await compose("up");
    assert.equal(await deployed(), "shop_web=three shop_worker=three");
  });

  for (const [what, build] of [
    ["up --build", []],
    ["compose build", ["build"]],
  ] as const)
    it(`are those from before down, if the result of ${what} was rolled back`, async () => {
      rig.project("  web: { build: ., volumes: [uploads:/u] }\nvolumes: { uploads: }");
      await compose("up");
      source("two");
      for (const line of [...build, build.length > 0 ? "up" : "up --build"]) await compose(line);
      await rig.swarm("service rollback -d shop_web");
      await compose("down");
      assert.match(await compose("up"), /had last. A later build was rolled back/);
      assert.equal(await deployed(), "shop_web=one");
    });

  const WITH_DATA = "volumes: [uploads:/u] }\nvolumes: { uploads: }";

  it("are not those of another service that was removed before the last build", async () => {
    const web = "  web: { build: ., image: app }";
    rig.project(`${web}\n  old: { image: app, ${WITH_DATA}`);
    await compose("up");
    rig.project(web);
    await compose("up --remove-orphans --yes");
    source("two");
    await compose("up --build");
    await compose("down");
    assert.doesNotMatch(await compose("up"), /rolled back/);
    assert.equal(await deployed(), "shop_web=two");
  });

  it("are said to be a build that was rolled back, if the nodes have no other", async () => {
    rig.project(`  web: { build: ., ${WITH_DATA}`);
    await compose("up");
    source("two");
    await compose("up --build");
    await rig.swarm("service rollback -d shop_web");
    await compose("down");
    lost = idOf("one");
    assert.match(await compose("up"), /WARNING: .* shop_web had last was not found.* rolled back/);
    assert.equal(await deployed(), "shop_web=two");
  });

  it("are said to differ after down, if only one service is known to be rolled back", async () => {
    rig.project(`  worker: { image: app }\n  web: { build: ., image: app, ${WITH_DATA}`);
    await compose("up");
    source("two");
    await compose("up --build");
    await rig.swarm("service rollback -d shop_web");
    await compose("down");
    assert.match(await compose("up"), /WARNING: shop_web, shop_worker .*swarm up --build/);
    assert.equal(await deployed(), "shop_web=one shop_worker=two");
  });

  it("are said to come from a node only when their service is created or changed", async () => {
    const isSaid = async (replicas: number): Promise<boolean> => {
      rig.project(`  web: { image: "app:1", deploy: { replicas: ${replicas} } }`);
      return (await compose("up --pull always")).includes("No registry has answered for app:1");
    };
    tags.set("app:1", { ID: idOf("one"), TaggedAt: new Date().toISOString() });
    assert.deepEqual([await isSaid(1), await isSaid(1), await isSaid(2)], [true, false, true]);
  });

  it("are built here if they have a second directory, which a node does not get", async () => {
    rig.project("  web: { build: { additional_contexts: { assets: ./static } } }");
    rig.write("arm", "");
    await compose("build");
    assert.match(calls(), /--build-context=assets=\S*\/shop\/static /);
    rig.write("no-engine", "");
    assertMentions(await compose("build", 1), "shop/static", "additional context assets");
    assert.deepEqual(nodeBuilds, []);
  });

  it("are not sent again while they have their names on a node", async () => {
    rig.project("  web: { build: . }");
    const stamps = [];
    for (const text of ["one", "one", "two", "one"]) {
      source(text);
      await compose("up --build");
      stamps.push(tags.get("shop-web:latest"));
      assert.equal(await deployed(), `shop_web=${text}`);
    }
    assert.deepEqual([new Set(stamps).size, stamps.at(-1)?.ID], [3, idOf("one")]);
  });

  it("are said to differ if services with one build keep different ones", async () => {
    rig.project("  web: { build: . }\n  worker: { build: . }");
    await compose("up");
    assert.doesNotMatch(await compose("up"), /WARNING/);
    source("two");
    await compose("up --build");
    await rig.swarm("service rollback -d shop_web");
    assert.match(await compose("up"), /WARNING: shop_web, shop_worker .*swarm up --build/);
  });

  it("are not built again after down, and are those of the last build", async () => {
    rig.project("  web: { build: . }");
    for (const [text, line] of Object.entries({ one: "up", two: "build", three: "up --build" })) {
      source(text);
      await compose(line);
      await compose("down");
      calls();
      await compose("up");
      assert.deepEqual([await deployed(), calls()], [`shop_web=${text}`, ""]);
    }
  });

  it("are pushed as they were built, although another build has moved their names", async () => {
    rig.project("  web: { build: ., image: app }");
    rig.write("moved", idOf("other"));
    await compose("build --push");
    assert.match(calls(), new RegExp(`tag -- ${idOf("one")} app \npush -- app \n$`));
  });

  it("are built with the flags of Compose, for the named services", async () => {
    rig.project(`  web: { build: { args: { TOKEN: file } }, image: app, depends_on: [api] }
  api: { build: . }
  tool: { build: ., profiles: [tools] }
  db: { image: postgres }`);
    const flags =
      "--builder b --memory 1g --progress plain --ssh default --no-cache --pull --quiet";
    const args = "--build-arg TOKEN=a=b --build-arg FROM_SHELL --build-arg UNSET";
    assert.equal(await compose(`build ${flags} ${args} --push web`), "");
    assert.equal(
      calls().replace(rig.root, ""),
      "build --tag=app --build-arg=TOKEN --builder=b --memory=1g --progress=plain --ssh=default --no-cache --pull --quiet " +
        "--build-arg=TOKEN --build-arg=FROM_SHELL --platform=linux/amd64 --load -- /shop a=b\n" +
        `tag -- ${idOf("one")} app \npush -- app \n`,
    );
    const built = async (line: string): Promise<string> => {
      await compose(line);
      return [...calls().matchAll(/--tag=(\S+)/g)].map(([, name]) => name).join(" ");
    };
    assert.equal(await built("build"), "shop-api app");
    assert.equal(await built("build -q -m 1g --with-dependencies web"), "shop-api app");
    assert.equal(await built("build tool"), "shop-tool");
    assert.equal(await built("build db"), "");
    assert.match(await compose("build nothing", 1), /no such service: nothing/);
    rig.write("broken", "");
    assert.match(await compose("build -q web", 1), /app was not built/);
    rig.write("no-engine", "");
    assert.match(await compose("build --push", 1), /--push needs a Docker Engine/);
    assert.equal(await deployed(), "");
  });

  it("are built once for services with the same build, and kept without --build", async () => {
    rig.project("  web: { build: . }\n  worker: { build: { context: . } }");
    const said = await compose("up");
    assert.match(said, /^Building shop-web, shop-worker$/m);
    assert.doesNotMatch(said, /BuildKit=|Keeping/);
    assert.match(calls(), /^build --tag=shop-web --tag=shop-worker .*\n$/);
    assert.equal(await deployed(), "shop_web=one shop_worker=one");
    assert.match(await compose("up"), /Keeping the image of shop_web, shop_worker\. .* --build/);
    assert.match(await compose("up --no-build"), /Keeping the image of shop_web/);
    assert.match(await compose("build --progress plain"), /BuildKit=1/);
    rig.write("broken", "");
    assert.match(await compose("up --build", 1), /BuildKit=1\n.*shop-web was not built/);
  });

  it("are refused if the legacy builder would get them wrong", async () => {
    rig.project("  web: { build: . }");
    rig.write("legacy", "");
    rig.write("shop/Dockerfile", "FROM a\nRUN <<EOF\nEOF");
    await compose("up", { reason: "unfit-builder", mentions: ["here-document", "docker-buildx"] });
    assert.equal(calls(), "");
    rig.write("shop/Dockerfile", "# syntax=docker/dockerfile:1\nFROM a");
    await compose("up");
    assert.doesNotMatch(calls(), /--load/);
    rig.write("shop/Dockerfile.dockerignore", ".env");
    assert.match(await compose("build", 1), /BuildKit for Dockerfile\.dockerignore/);
  });

  it("are refused a builder that would not see their base", async () => {
    rig.project("  web: { build: . }\n  base: { build: { dockerfile: base } }");
    rig.write("shop/Dockerfile", "FROM shop-base");
    rig.write("shop/base", "FROM a");
    await compose("build --builder b", {
      reason: "unfit-builder",
      mentions: ["shop-base", "--builder"],
    });
    assert.equal(calls(), "");
  });

  it("are built inside the engine, and without a pull, if they may have a base", async () => {
    rig.project("  web: { build: ., depends_on: [base] }\n  base: { build: { dockerfile: base } }");
    rig.write("shop/Dockerfile", "FROM ${R:+$R/}shop-base");
    rig.write("shop/base", "FROM a");
    assert.match(await compose("build --pull"), /is not pulled for web/);
    const [base = "", web = ""] = calls().split("\n");
    assert.match(base, /--pull.*shop $/);
    assert.match(web, /^(?!.*--pull).* desk$/);
  });

  it("are those that were built, although another command moves their names", async () => {
    rig.project("  web: { build: . }");
    rig.write("moved", `${idOf("two")}\n`);
    await compose("up --build");
    assert.equal(await deployed(), "shop_web=one");
  });

  for (const place of ["here", "on a node"])
    it(`are not deployed if another command replaces their base ${place}`, async () => {
      rig.project("  web: { build: . }\n  base: { build: { dockerfile: base } }");
      rig.write("shop/Dockerfile", "FROM shop-base");
      rig.write("shop/base", "FROM a");
      if (place === "on a node") rig.write("arm", "");
      rig.write("moved", `${idOf("two")}\n`);
      assert.match(await compose("up --build", 1), /replaced or removed the base image shop-base/);
      assert.equal(await deployed(), "");
      fs.rmSync(join(rig.root, "moved"));
      await compose("up --build");
      assert.match(await deployed(), place === "here" ? /shop_web=one/ : /shop_web=three/);
    });

  it("are not deployed if another build on the node has failed", async () => {
    rig.project("  api: { build: . }\n  broken: { build: { dockerfile: next } }");
    rig.write("shop/Dockerfile", "FROM a");
    rig.write("shop/next", "FROM shop-api");
    await compose("up");
    rig.write("arm", "");
    await compose("build", 1);
    await compose("up");
    assert.equal(await deployed(), "shop_api=one shop_broken=one");
    await compose("build api");
    await compose("up");
    assert.equal(await deployed(), "shop_api=three shop_broken=one");
  });

  it("are built on a node only together with their bases", async () => {
    const project = (more: string): void =>
      rig.project(`  web: { build: . }\n  base: { build: { dockerfile: base${more} } }`);
    rig.write("arm", "");
    rig.write("shop/Dockerfile", "FROM shop-base");
    rig.write("shop/base", "FROM a");
    project("");
    await compose("up --build web");
    await compose("build web");
    assert.equal(
      nodeBuilds.map(({ Name }) => Name).join(),
      "shop-base,shop-web,shop-base,shop-web",
    );
    assert.equal(await deployed(), "shop_web=three");
    project(", ssh: [default]");
    await compose("up --build web");
    assert.match(calls(), /^build --tag=shop-web .*\n$/);
  });

  it("get a private key outside the arguments", async () => {
    rig.project("  web: { build: { args: { SSH_KEY: hush, SSH_AUTH_SOCK: path } } }");
    await compose("build");
    assert.match(calls(), /=SSH_KEY --build-arg=SSH_AUTH_SOCK=path .* hush\n/);
  });

  it("come from the registry that has them, which is said", async () => {
    rig.project("  web: { build: ., image: app }");
    registry.set("app", idOf("one"));
    assert.match(await compose("up"), /Using the registry's image app\. .* add --build/);
    assert.equal(calls(), "");
  });

  it("are built for the nodes' CPU: on a node, unless the file or the role forbids it", async () => {
    rig.write("arm", "");
    rig.write("shop/Dockerfile", "FROM a\nCOPY --chmod=755 a /");
    rig.project("  web: { build: . }\n  worker: { build: . }");
    await compose("up --build");
    assert.deepEqual([calls(), await deployed()], ["", "shop_web=three shop_worker=three"]);
    assert.deepEqual(
      nodeBuilds.map(({ Options, Variables }) => [Options, Variables]),
      [
        [
          ["--tag=shop-worker", "--platform=linux/amd64", "--file=Dockerfile"],
          { DOCKER_BUILDKIT: "1" },
        ],
      ],
    );
    isAdmin = false;
    await compose("build");
    assert.match(calls(), /--platform=linux\/amd64/);
    isAdmin = true;
    rig.project("  web: { build: ., platform: linux/riscv64 }\n  worker: { image: a }");
    await compose("build");
    assert.match(calls(), /--platform=linux\/riscv64/);
    rig.project("  web: { build: { ssh: [default] } }\n  worker: { image: a }");
    await compose("build");
    assert.match(calls(), /--ssh=default --platform=linux\/amd64/);
    rig.write("no-engine", "");
    assert.match(await compose("build", 1), /a node cannot reach --ssh=default/);
    assert.equal(nodeBuilds.length, 1);
  });

  it("get their secrets outside the arguments, here and on a node", async () => {
    rig.write("shop/Dockerfile", "FROM a");
    rig.project(`  web: { build: { secrets: [a, { source: b, target: c }] } }
secrets: { a: { environment: FROM_SHELL }, b: { file: token } }`);
    await compose("build", {
      reason: "undefined-reference",
      kind: "secret",
      name: "c",
      mentions: ["shop/token"],
    });
    rig.write("shop/token", "hush\n");
    await compose("build");
    assert.match(
      calls(),
      /=id=a,env=SKEP_BUILD_SECRET_0 --secret=id=c,src=\S*\/token --load -- \S* x\n/,
    );
    rig.write("no-engine", "");
    await compose("build");
    assert.equal(nodeBuilds[0]!.Variables!["SKEP_BUILD_SECRET_1"], "hush\n");
    assert.ok(nodeBuilds[0]!.Options!.includes("--secret=id=c,env=SKEP_BUILD_SECRET_1"));
    rig.write("shop/token", "\0");
    assert.match(await compose("build", 1), /cannot reach the secret .*binary or large/);
  });

  it("are looked up by pull, which says what has changed and deploys nothing", async () => {
    rig.project(`  web: { image: "web:1", depends_on: [db] }\n  db: { image: "db:1" }`);
    registry.set("web:1", idOf("one")).set("db:1", idOf("one"));
    assert.match(
      await compose("pull"),
      /web:1 exists, and is not deployed[^]*Nothing was downloaded/,
    );
    await compose("up");
    registry.set("web:1", idOf("two"));
    assert.match(
      await compose("pull --include-deps web"),
      /^db: db:1 is up to date\nweb: web:1 has changed/,
    );
    assert.doesNotMatch(await compose("pull web"), /db/);
    assert.match(await compose("pull --policy missing web"), /^web: skipped, .* has its image\n$/);
    assert.equal((await compose("pull --quiet")) + (await compose("pull -q")), "");
    assert.equal(await deployed(), "shop_db=one shop_web=one");
  });

  it("fail pull if a registry lacks one, after all were looked up", async () => {
    rig.project(`  app: { build: ., image: app }\n  own: { build: . }\n  db: { image: "db:1" }`);
    registry.set("db:1", idOf("one"));
    const said = await compose("pull", 1);
    assert.match(said, /app cannot be pulled: manifest unknown\nown: skipped.*\ndb: db:1 exists/);
    assert.match(said, /swarm compose build app\n/);
    assert.match(await compose("pull --ignore-pull-failures -q"), /app cannot be pulled/);
    assert.match(await compose("pull --ignore-buildable"), /app: skipped/);
    registry.clear();
    await compose("pull --ignore-buildable", {
      reason: "pull-failed",
      mentions: ["db", "docker login"],
    });
  });
});
