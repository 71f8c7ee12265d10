import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { send, type Api } from "../../client/api.ts";
import { withReplaced } from "../../client/calls/edit-service.ts";
import { withImages } from "../../contract/views/images.ts";
import { readService, writeService } from "../../client/calls/services.ts";
import { loadStack } from "../../compose/load.ts";
import { withImageLabels } from "../../compose/service.ts";
import { containerSpecs } from "../../contract/views/containers.ts";
import { deployStack } from "../../client/stack/deploy.ts";
import { readStackObjects } from "../../client/stack/stack-objects.ts";
import { systemClock } from "../../lib/clock.ts";
import { unavailable } from "../../lib/errors.ts";
import type { ServiceSpec } from "../../contract/api/service-types.ts";
import type { DeployedStack, StackRequest } from "../../contract/api/stack-types.ts";
import { openTeamCluster, type TeamCluster } from "./team-cluster.ts";

const DIGEST = `@sha256:${"a".repeat(64)}`;
const GOLDEN = new URL("../golden/stack-files-2/shop.json", import.meta.url);

const SHOP = `include: [db/compose.yaml]
x-unused: \${EXTRA}
services:
  api:
    build: { context: ., args: { TOKEN: "\${TOKEN}" } }
    command: serve \${HOST:-localhost}
    env_file: app.env
    environment: { HOST: "\${HOST:-localhost}", SHELL_ONLY: null, LEVEL: info, HAS_KEY: "\${KEY:+yes}" }
    volumes: ["./data:/data", "~/cache:/cache"]
    secrets: [password, key]
    configs: [site]
    privileged: true
    deploy: { replicas: 0, labels: { note: one }, resources: { limits: { memory: "\${MEMORY}" } } }
  tool: { image: "tool:1", profiles: [tools], deploy: { replicas: 0 } }
  debug: { image: "debug:1", profiles: [debug], environment: { PW: "\${DEBUG_PW}" } }
secrets:
  password: { file: secrets/pw.txt }
  key: { environment: KEY }
configs:
  site: { file: site.conf }
`;
/** Everything that viewers must not see begins with "private". */
const FILES: Readonly<Record<string, string>> = {
  ".env":
    "HOST=db.prod\nMEMORY=64M\nKEY=private1\nTOKEN=private2\nDEBUG_PW=private3\nEXTRA=private4\nSPARE=private5",
  "app.env": "# private6\nMODE=fast\nLEVEL=private7",
  "secrets/pw.txt": "private8",
  "site.conf": "listen 80",
  "db/.env": "TAG=16",
  "db/compose.yaml": `# private9
services:
  db: { extends: { file: base.yaml, service: db }, environment: [USER=shop], secrets: [root] }
secrets: { root: { content: private10 } }`,
  "db/base.yaml": `services:
  db: { image: "db:\${TAG:-private11}", environment: [USER=private12], volumes: ["./rows:/rows"], deploy: { replicas: 0 } }
  other: { image: x, command: private13 }`,
};
const PLAIN = `services:
  api:
    image: api:1
    environment: { HOST: "\${HOST:-localhost}", LEVEL: info }
    secrets: [password]
    deploy: { replicas: 0, labels: { note: one } }
secrets: { password: { file: secrets/pw.txt } }
`;

type Fields = StackRequest;
const filesOf = (texts: Readonly<Record<string, string>>) =>
  Object.entries(texts).map(([Path, text]) => ({ Path, Data: btoa(text) }));

describe("an edit of a stack's kept files", () => {
  let rig: TeamCluster;
  let api: Api;
  let name = "";
  let count = 0;

  before(async () => (rig = await openTeamCluster()));
  after(() => rig.close());
  beforeEach(() => {
    api = rig.admin;
    name = `s${++count}`;
  });

  const readKept = () => send(api, "GET /skep/v1/stacks/:name/files", { name });

  /** Deploys as the CLI does, with builds and digests. */
  async function deploy(text: string, format = 2) {
    const { inputs, ...stack } = loadStack([{ path: "compose.yaml", bytes: Buffer.from(text) }], {
      stack: name,
      directory: "/srv/shop",
      profiles: ["tools"],
      build: true,
      allowPrivileged: format === 2,
      variables: { SHELL_ONLY: "shell", HOME: "/srv/ann", OTHER: "private0" },
      readFile(path) {
        const content = FILES[path.replace("/srv/shop/", "")];
        return content === undefined ? undefined : Buffer.from(content);
      },
    });
    const services = stack.services.map((spec) => {
      const built = withImages(spec, (image) =>
        image.includes(":") ? undefined : { image: `${image}:latest${DIGEST}` },
      );
      return withImages(withImageLabels(built), (image) =>
        image.includes("@") ? undefined : { image: image + DIGEST },
      );
    });
    const pinned = { ...stack, services, ...(format === 2 && inputs && { inputs }) };
    const { signal } = new AbortController();
    const work = { api, clock: systemClock, signal, onStep() {}, onWarning() {} };
    await deployStack(work, pinned, { resolveImage: "never" });
  }

  async function edit(from = "", to = "", { Files = [], ...fields }: Fields = {}) {
    const kept = await readKept();
    const body = {
      Files: [
        ...filesOf({ "compose.yaml": atob(kept.Files[0]!.Data).replace(from, () => to) }),
        ...Files,
      ],
      ComposeFiles: ["compose.yaml"],
      Base: kept.Revision,
      Prune: true,
      ...fields,
    };
    const reply = (await send(api, "POST /skep/v1/stacks/:name", { name, body })) as DeployedStack;
    // Those of the loader do not depend on the edit.
    return { ...reply, Warnings: reply.Warnings.filter((one) => !one.startsWith("compose.yaml:")) };
  }

  const specOf = async (key = "api") => (await readService(api, `${name}_${key}`)).Spec;
  const containerOf = async (key?: string) => (await specOf(key)).TaskTemplate.ContainerSpec!;
  const secretsOf = async (key?: string) =>
    (await containerOf(key)).Secrets?.map(({ SecretName }) =>
      SecretName.replace(`${name}_`, ""),
    ).toSorted();

  async function update(change: (spec: ServiceSpec) => ServiceSpec) {
    const service = await readService(api, `${name}_api`);
    await writeService(api, service, change(service.Spec));
  }

  async function state() {
    const { services, secrets, configs } = await readStackObjects(api, name);
    return {
      specs: services.map(({ Spec, PreviousSpec }) => [Spec, PreviousSpec]),
      secrets,
      configs,
      files: await record(),
    };
  }

  async function record(): Promise<string> {
    return (await send(api, "GET /skep/v1/stacks/:name", { name })).Record!.Files!;
  }

  async function assertOnlyNoteChanges(fields?: Fields) {
    const [before, spec] = [await state(), await specOf()];
    const { Warnings } = await edit("", "", fields);
    assert.deepEqual(await state(), before);
    const { Steps = [] } = await edit("note: one", "note: two", fields);
    assert.deepEqual(await specOf(), { ...spec, Labels: { ...spec.Labels, note: "two" } });
    assert.equal(Steps.filter(({ Action }) => Action !== "keep").length, 1);
    const after = await state();
    await edit();
    assert.deepEqual(await state(), after);
    return Warnings;
  }

  it("changes only the edited field of a sidecar", async () => {
    await deploy(`services:
  api: { image: "api:1", deploy: { replicas: 0 }, pre_start: [{ image: "tool:1", environment: [SHELL_ONLY] }] }
  side: { build: ., network_mode: "service:api", user: ann, env_file: app.env, environment: { PW: "secret://pw" } }
secrets: { pw: { file: secrets/pw.txt } }`);
    const service = await readService(api, `${name}_api`);
    const Name = `${name}_rotated`;
    const { ID } = await send(api, "POST /secrets/create", { body: { Name, Data: btoa("new") } });
    const old = containerSpecs(service.Spec)[2]!.Secrets![0]!.SecretID;
    await writeService(api, service, withReplaced(service.Spec, old, { ID, Name }));
    const before = await specOf();
    assert.deepEqual(
      (await edit()).Warnings.filter((text) => text.includes("outside")),
      [],
    );
    assert.deepEqual(await specOf(), before);
    await edit("user: ann", "user: bob");
    const [main, step, side] = containerSpecs(before);
    assert.equal(side?.Secrets?.[0]?.SecretID, ID);
    assert.deepEqual(containerSpecs(await specOf()), [main, step, { ...side, User: "bob" }]);
  });

  it("changes only what was edited, from the stored format 2", async () => {
    await deploy(SHOP);
    const { Versions, ...kept } = JSON.parse(await record());
    assert.equal(Versions[`secrets/${name}_key`], `${name}_key`);
    assert.deepEqual(kept, JSON.parse(readFileSync(GOLDEN, "utf8")));
    assert.deepEqual(await assertOnlyNoteChanges(), []);
    const before = [await specOf(), await specOf("db")];
    await edit("", "", { Revert: true });
    assert.deepEqual([await specOf(), await specOf("db")], before);
  });

  it("neither stores nor reveals values that viewers cannot read", async () => {
    await deploy(SHOP);
    assert.doesNotMatch(await record(), /private/);
    for (const [from, to, message] of [
      ["LEVEL: info", 'LEVEL: "${KEY}${TOKEN}${SPARE:-x}"', /variable KEY, .* TOKEN, .* SPARE/],
      ["LEVEL: info,", "", /LEVEL of the file app.env/],
      ["env_file: app.env", "env_file: secrets/pw.txt", /the file secrets\/pw.txt/],
      ["file: site.conf", "file: secrets/pw.txt", /the file secrets\/pw.txt/],
      ["file: site.conf", "file: app.env", /the file app.env/],
      ["file: site.conf", "environment: KEY", /the variable KEY/],
      ["[debug]", "[tools]", /the variable DEBUG_PW/],
      ["environment: KEY", "content: x", /would lose its files/],
    ] as const)
      await assert.rejects(edit(from, to), { code: "invalid", message });
  });

  it("replaces values on request, and reads pasted variables as .env", async () => {
    await deploy(SHOP);
    await edit("", "", {
      DotEnv: '# comment\nexport HOST="new.${HOST}" # why\nKEY=private20',
      Files: filesOf({ "secrets/pw.txt": "private21", "app.env": "MODE=slow" }),
      Directory: "/opt",
      Unset: { Variables: ["SHELL_ONLY"], Profiles: true, AllowPrivileged: true },
    });
    const { Env, Mounts } = await containerOf();
    assert.deepEqual(Env, [
      "HAS_KEY=yes",
      "HOST=new.db.prod",
      "LEVEL=info",
      "MODE=slow",
      "SHELL_ONLY",
    ]);
    assert.deepEqual(
      Mounts?.map(({ Source }) => Source),
      ["/opt/data", "/srv/ann/cache"],
    );
    assert.deepEqual(await secretsOf(), ["key.2", "password.2"]);
    assert.doesNotMatch(JSON.stringify(await specOf()), /privileged/);
    await assert.rejects(specOf("tool"), { code: "not-found" });
    assert.doesNotMatch(await record(), /private/);
  });

  it("keeps a rotated secret and other changes outside the files", async () => {
    await deploy(PLAIN);
    const old = (await containerOf()).Secrets![0]!.SecretID;
    const Name = `${name}_password_v2`;
    const { ID } = await send(api, "POST /secrets/create", { body: { Name, Data: btoa("new") } });
    await update((spec) => ({
      ...withReplaced(spec, old, { ID, Name }),
      Mode: { Replicated: { Replicas: 2 } },
    }));
    assert.match(
      (await assertOnlyNoteChanges()).join(),
      /outside the files: Replicated.Replicas\.$/,
    );
    await edit(
      "services:",
      'services:\n  b: { image: "api:1", command: "${HOST}", secrets: [password] }',
    );
    const { Image, Args } = await containerOf("b");
    assert.deepEqual(
      [Image, Args, await secretsOf("b")],
      [`api:1${DIGEST}`, ["db.prod"], ["password_v2"]],
    );
    await send(api, "DELETE /services/:id", { id: `${name}_b` });
    assert.match((await edit()).Warnings.join(), /_b was removed outside/);
    await edit("", "", { Revert: true });
    assert.deepEqual((await specOf()).Mode, { Replicated: { Replicas: 0 } });
    assert.deepEqual(await secretsOf("b"), ["password_v2"]);
  });

  it("names a secret that was rolled back, and returns to the version of the files", async () => {
    await deploy(PLAIN);
    for (const [content, old, version] of [
      ["new", "password", "password.2"],
      ["private8", "password.2", "password"],
    ] as const) {
      const before = await specOf();
      await edit("", "", { Files: filesOf({ "secrets/pw.txt": content }) });
      await update(() => before);
      assert.match((await edit("note: ", "note: x")).Warnings.join(), /outside the files: Secrets/);
      assert.deepEqual(await secretsOf(), [old]);
      await edit("", "", { Revert: true });
      assert.deepEqual(await secretsOf(), [version]);
    }
  });

  it("points out a newer secret if the deployed version was not recorded", async () => {
    await deploy(PLAIN);
    const { Versions: _, ...kept } = JSON.parse(await record());
    const Labels = { "com.docker.stack.namespace": name };
    const { Record } = await send(api, "GET /skep/v1/stacks/:name", { name });
    await send(api, "POST /skep/v1/stacks/:name/commit", {
      name,
      body: { Version: Record!.Version, Record: { ...Record, Files: JSON.stringify(kept) } },
    });
    await send(api, "POST /secrets/create", {
      body: { Name: `${name}_password.2`, Labels, Data: btoa("new") },
    });
    assert.match((await edit()).Warnings.join(), /_password\.2 is newer/);
    assert.match((await assertOnlyNoteChanges()).join(), /_password\.2 is newer/);
  });

  it("says that a variable with its kept value undoes no change outside the files", async () => {
    await deploy(PLAIN);
    const [before, fields] = [await specOf(), { DotEnv: "HOST=new" }];
    await edit("", "", fields);
    assert.deepEqual((await edit("", "", fields)).Warnings, []);
    await update(() => before);
    assert.match((await edit("", "", fields)).Warnings.join(), /same values: HOST\. .*Undo/);
  });

  it("works for an operator of the stack's team, and of no other", async () => {
    api = await rig.as("operator", "red");
    await deploy(PLAIN);
    assert.deepEqual((await edit("info", "debug")).Warnings, []);
    assert.deepEqual((await containerOf()).Env, ["HOST=db.prod", "LEVEL=debug"]);
    api = await rig.as("operator", "blue");
    await assert.rejects(edit(), { code: "not-found" });
  });

  it("keeps the values of a stack in format 1, or names those that it needs", async () => {
    await deploy(SHOP, 1);
    await assert.rejects(edit(), /Provide .*the file db\/compose.yaml/);
    const Files = filesOf(FILES).filter(({ Path }) => Path.endsWith(".yaml"));
    await assert.rejects(edit("", "", { Files }), /Provide the variable MEMORY as/);
    assert.deepEqual(await assertOnlyNoteChanges({ Files, DotEnv: "MEMORY=64M" }), []);
    await assert.rejects(edit("serve", "run"), /Provide the variable HOST/);
    await assert.rejects(edit("./data", "../data"), /Provide the directory/);
    await edit("LEVEL: info", "LEVEL: debug", { DotEnv: "HOST=new" });
    assert.deepEqual((await containerOf()).Env, [
      "HAS_KEY=yes",
      "HOST=new",
      "LEVEL=debug",
      "MODE=fast",
      "SHELL_ONLY=shell",
    ]);
  });

  it("lets one of several edits of a revision win", async () => {
    await deploy(PLAIN);
    const { Revision: Base } = await readKept();
    const results = await Promise.all(
      ["a", "b", "c"].map((note) =>
        edit("note: one", `note: ${note}`, { Base }).then(
          () => note,
          (error: { code: string }) => error.code,
        ),
      ),
    );
    assert.deepEqual(
      results.filter((one) => one !== "exists"),
      [(await specOf()).Labels?.["note"]],
    );
    await assert.rejects(edit("", "", { Base: "none" }), { code: "exists" });
    const { Revision } = await readKept();
    await edit("", "", { Files: filesOf({ "secrets/pw.txt": "other" }) });
    await assert.rejects(edit("", "", { Base: Revision }), { code: "exists" });
  });

  it("changes nothing if it cannot be stored", async () => {
    await deploy(PLAIN);
    const before = await state();
    const { control } = rig.cluster;
    const store = control.deployStack.bind(control);
    Object.assign(control, { deployStack: () => Promise.reject(unavailable("cut")) });
    const Files = filesOf({ "secrets/pw.txt": "other" });
    const edited = edit("note: one", "note: two", { Files });
    await assert
      .rejects(edited, /cut/)
      .finally(() => Object.assign(control, { deployStack: store }));
    assert.deepEqual(await state(), before);
  });
});
