import assert from "node:assert/strict";
import fs from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { PROJECT_FOLDER } from "../../cli/stack/project-folder.ts";
import { loadStack } from "../../compose/load.ts";
import { expand } from "../../model/template.ts";

describe("Compose mode", () => {
  let directory: string;
  beforeEach(() => (directory = fs.mkdtempSync(join(tmpdir(), "skep-mode-"))));
  afterEach(() => fs.rmSync(directory, { recursive: true }));

  function load(text: string, files: Record<string, string> = {}) {
    for (const [name, content] of Object.entries(files)) {
      fs.mkdirSync(dirname(join(directory, name)), { recursive: true });
      fs.writeFileSync(join(directory, name), content);
      fs.chmodSync(join(directory, name), name.endsWith(".sh") ? 0o775 : 0o664);
    }
    const stack = loadStack([{ path: "compose.yaml", bytes: Buffer.from(text) }], {
      stack: "app",
      profiles: [],
      directory,
      variables: { EMPTY: "shell" },
      readFile: (path) => (fs.existsSync(path) ? fs.readFileSync(path) : undefined),
      project: PROJECT_FOLDER,
    });
    const containers = stack.services.map(({ TaskTemplate }) => TaskTemplate.ContainerSpec!);
    const mounts = containers.map(({ Mounts = [] }) =>
      Mounts.map(({ Type, Source = "", Target, VolumeOptions, ReadOnly }) =>
        [Type, Source, VolumeOptions?.Subpath, Target, ReadOnly && "ro"].filter(Boolean).join(" "),
      ),
    );
    return { ...stack, containers, mounts };
  }

  it("gives values Compose's meaning", () => {
    const { containers, services } = load(
      `
services:
  web: { image: a, entrypoint: [], env_file: e, environment: { EMPTY: "", T: "{{ .Own }}", S: "{{.Task.Slot}}" } }
  default: { image: a, profiles: ["", other] }`,
      { e: 'A="a b" # note\nB=${A}c\n' },
    );
    assert.deepEqual(containers[0]!.Command, [""]);
    assert.deepEqual(containers[0]!.Env, [
      "A=a b",
      "B=a bc",
      "EMPTY=",
      "S={{.Task.Slot}}",
      'T={{"{{"}} .Own }}',
    ]);
    assert.equal(services.length, 2);
  });

  it("makes aliases of container names and links", () => {
    const { services, warnings } = load(`
services:
  search: { image: a, container_name: es }
  client: { image: a, links: ["search:index", search] }`);
    assert.deepEqual(services[0]!.TaskTemplate.Networks![0]!.Aliases, ["es", "index", "search"]);
    assert.deepEqual(warnings, []);
  });

  it("sends an empty file as a template that yields nothing", () => {
    const { secrets } = load('services: { web: { image: a, volumes: ["./conf:/conf:ro"] } }', {
      "conf/.keep": "",
    });
    assert.deepEqual(secrets[0]!.templating, { Name: "golang" });
    assert.equal(expand(String(secrets[0]!.data), {} as never), "");
  });

  it("sends a read-only directory along, over what the image has there", () => {
    const { containers, mounts, secrets } = load(
      'services: { web: { image: a, volumes: ["./conf:/conf:ro", "./own.conf:/conf/a.conf"] } }',
      { "conf/a.conf": "hidden", "conf/bin/run.sh": "run", "own.conf": "own" },
    );
    assert.deepEqual(mounts, [["tmpfs /conf"]]);
    const contentOf = (name: string) => String(secrets.find((one) => one.name === name)?.data);
    assert.deepEqual(
      containers[0]!.Secrets!.map(({ File, SecretName }) => [
        File!.Name,
        File!.Mode,
        contentOf(SecretName),
      ]),
      [
        ["/conf/bin/run.sh", 0o775, "run"],
        ["/conf/a.conf", 0o664, "own"],
      ],
    );
  });

  it("gives everything in a writable directory one volume, and leaves absolute paths alone", () => {
    const { mounts, compose } = load(
      `
services:
  app: { image: a, volumes: ["./var/data:/data", "/srv:/srv", "./a.b:/x", "./a/b:/y", "./a/b/:/z"] }
  web: { image: a, volumes: ["./var/data/static:/static:ro"] }
  backup: { image: a, volumes: ["./var:/all:ro"] }`,
      { "var/data/x": "1" },
    );
    assert.deepEqual(mounts, [
      [
        "volume app_dir.var.data /data",
        "bind /srv /srv",
        "volume app_dir-108bf50c.a.b /x",
        "volume app_dir.a.b /y",
        "volume app_dir.a.b /z",
      ],
      ["volume app_dir.var.data static /static ro"],
      ["tmpfs /all", "volume app_dir.var.data /all/data ro"],
    ]);
    assert.deepEqual(compose!.directories[0]!.subpaths, ["static"]);
  });

  it("mounts a writable file from the volume of its directory, unless it is a link or the replicas cannot share it", () => {
    fs.mkdirSync(join(directory, "conf"));
    fs.symlinkSync("../own.conf", join(directory, "conf/link.conf"));
    const { mounts, containers, compose } = load(
      `
services:
  admin: { image: a, volumes: ["./conf/sub/rules:/rules", "./conf/link.conf:/link"] }
  server: { image: a, volumes: ["./conf:/etc/server"] }
  reader: { image: a, volumes: ["./conf/sub/rules:/rules:ro", "./conf/other:/other:ro"] }
  many: { image: a, volumes: ["./conf/sub/rules:/rules"], deploy: { mode: global } }`,
      { "conf/sub/rules": "1", "conf/other": "2", "own.conf": "3" },
    );
    assert.deepEqual(mounts, [
      ["volume app_dir.conf sub/rules /rules"],
      ["volume app_dir.conf /etc/server"],
      ["volume app_dir.conf sub/rules /rules ro"],
      [],
    ]);
    assert.deepEqual(
      containers.map(({ Secrets = [] }) => Secrets.map(({ File }) => File!.Name)),
      [["/link"], [], ["/other"], ["/rules"]],
    );
    assert.match(
      compose!.notes.join(),
      /written to .\/conf does not reach.*read-only copy in app_many/,
    );
  });

  it("gives a volume to a file that is a database, is declared to be data, or is too large to send", () => {
    const { mounts, services } = load(
      `
services:
  named: { image: a, volumes: ["./var/db.sqlite3:/d"] }
  empty: { image: a, volumes: ["./state:/d", "./acme.json:/e"] }
  large: { image: a, volumes: ["./large:/d"] }
  declared: { image: a, volumes: ["./users:/d"], deploy: { labels: { skep.data: /d } } }
  backup: { image: a, volumes: ["./var:/all:ro"] }
  web: { image: a, volumes: ["./nginx.conf:/n", "./empty.conf:/e,f"] }`,
      {
        "var/db.sqlite3": "1",
        state: "",
        "acme.json": "1",
        large: "x".repeat(1 << 20),
        users: "1",
        "nginx.conf": "1",
        "empty.conf": "",
      },
    );
    const database = mounts[0]![0]!.split(" ")[1];
    assert.deepEqual(mounts, [
      [`volume ${database} file /d`],
      [],
      ["volume app_dir.large.file file /d"],
      ["volume app_dir.users.file file /d"],
      ["tmpfs /all", `volume ${database} file /all/db.sqlite3 ro`],
      [],
    ]);
    const [declared, web] = [services[3]!, services[5]!].map(({ Labels, UpdateConfig }) => [
      UpdateConfig!.Order,
      ...["volume", "data", "writable-secrets"].map((name) => Labels![`skep.${name}`]),
    ]);
    assert.deepEqual(declared, ["stop-first", undefined, undefined, undefined]);
    assert.deepEqual(web, ["start-first", undefined, undefined, '["/n","/e,f"]']);
  });

  it("lists the directories of a read-only one, also the empty ones, but none that a mount hides", () => {
    for (const path of ["conf/empty", "conf/hidden/below"])
      fs.mkdirSync(join(directory, path), { recursive: true });
    fs.chmodSync(join(directory, "conf"), 0o750);
    fs.chmodSync(join(directory, "conf/empty"), 0o700);
    const { services } = load(
      'services: { web: { image: a, volumes: ["./conf:/c/:ro", "./data:/c/hidden"] } }',
    );
    const { uid, gid } = fs.statSync(directory);
    const owner = { UID: String(uid), GID: String(gid) };
    assert.deepEqual(JSON.parse(services[0]!.Labels!["skep.read-only-directories"]!), [
      { Name: "/c", ...owner, Mode: 0o750 },
      { Name: "/c/empty", ...owner, Mode: 0o700 },
    ]);
  });

  it("keeps a directory a volume while its writer's profile is off", () => {
    const { mounts, compose } = load(`
services:
  backup: { image: a, volumes: ["./data:/data:ro"] }
  db: { image: a, profiles: [db], volumes: ["./data:/data", "./other:/other"] }`);
    assert.deepEqual(mounts, [["volume app_dir.data /data ro"]]);
    assert.equal(compose!.directories.length, 1);
  });

  it("refuses replicas that would not share their data directory, and warns of an anonymous volume", () => {
    const web = (more: string) =>
      load(
        `services: { web: { image: a, volumes: ["./html:/html", /cache], deploy: { ${more} } } }`,
      );
    for (const more of ["replicas: 2, placement: { max_replicas_per_node: 1 }", "mode: global"])
      assert.throws(() => web(more), /cannot share/);
    const { warnings } = web("replicas: 2");
    assert.match(warnings[0]!.message, /has no name/);
  });

  it("keeps a volume without a name for each replica, under a name that depends on service and target", () => {
    const { mounts } = load(
      "services: { a: { image: a, volumes: [/x, /y] }, b: { image: a, volumes: [/x] } }",
    );
    assert.deepEqual(mounts, [
      ["volume app_a.57d1f0d2.{{.Task.Slot}} /x", "volume app_a.58d1f265.{{.Task.Slot}} /y"],
      ["volume app_b.57d1f0d2.{{.Task.Slot}} /x"],
    ]);
  });

  it("runs a step on a data directory in the replica's task", () => {
    const text =
      'services: { db: { image: a, volumes: ["./d:/d"], pre_start: [{ command: chown 1 /d }] } }';
    assert.match(load(text).services[0]!.Labels!["skep.pre-start"]!, /PerReplica/);
  });

  it("lets an env_file use the shell's variables and those of earlier files", () => {
    const { containers } = load("services: { web: { image: a, env_file: [a, b] } }", {
      a: "EMPTY\nHOST=db",
      b: "URL=//${HOST}",
    });
    assert.deepEqual(containers[0]!.Env, ["EMPTY=shell", "HOST=db", "URL=//db"]);
  });

  it("refuses what cannot be sent along", () => {
    const mounting = (path: string) => `services: { web: { image: a, volumes: ["${path}"] } }`;
    const many = Object.fromEntries(Array.from({ length: 201 }, (_, at) => [`many/${at}`, "x"]));
    assert.throws(() => load(mounting("./many:/m:ro"), many), /more than 200 files/);
    assert.throws(
      () => load(mounting("./big:/b:ro"), { big: "x".repeat(1 << 20) }),
      /500 KiB or more/,
    );
  });

  it("keeps the services beside one with the engine's socket on its node, unless they are freed or have replicas", () => {
    const { services } = load(`
services:
  proxy: { image: a, volumes: ["/var/run/docker.sock:/var/run/docker.sock"] }
  web: { image: a }
  free: { image: a, deploy: { labels: { skep.affinity: "" } } }
  many: { image: a, deploy: { replicas: 2 } }`);
    const sticky = services.filter(({ Labels }) => Labels!["skep.volume"] === "sticky");
    assert.deepEqual(
      sticky.map(({ Name }) => Name),
      ["app_proxy", "app_web"],
    );
  });

  it("has safe defaults, unless the file says otherwise", () => {
    const { services } = load(`
services:
  web: { image: a }
  db: { image: a, volumes: ["./data:/data"] }
  own: { image: a, deploy: { update_config: { order: stop-first, failure_action: pause } } }`);
    assert.deepEqual(
      services.map(({ UpdateConfig, Labels }) => [
        UpdateConfig!.Order,
        UpdateConfig!.FailureAction,
        Labels!["skep.volume"],
      ]),
      [
        ["start-first", "rollback", undefined],
        ["stop-first", "rollback", undefined],
        ["stop-first", "pause", undefined],
      ],
    );
  });
});
