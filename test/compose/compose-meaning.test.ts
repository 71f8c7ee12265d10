/** Results of `docker compose config` that Skep once missed. `parity/` compares the two programs. */
import assert from "node:assert/strict";
import { errorWith } from "../assert-error.ts";
import { loadText } from "./load-text.ts";

type Options = Parameters<typeof loadText>[1];

/** Loads the service `web`, with its fields from each file in turn. */
function web(fields: readonly string[], options: Options = {}, others = "") {
  const [first, ...later] = fields;
  const stack = loadText(
    `services:\n  web: { image: a, ${first} }\n  db: { image: a }\n${others}`,
    {
      isCompose: true,
      build: true,
      merged: later.map((text) => `services: { web: { ${text} } }`),
      ...options,
    },
  );
  const spec = stack.services[0]!;
  return { ...stack, spec, container: spec.TaskTemplate.ContainerSpec! };
}

const OUTSIDE = { isCompose: false };

describe("Compose's meaning of values", () => {
  it("splits a command as Compose does, and warns where it ends early", () => {
    const line = (text: string, options?: Options) =>
      web([`command: ${JSON.stringify(text)}`], options);
    assert.deepEqual(line(String.raw`a "b\n\d" \t 'c\n;' $$(d e)`).container.Args, [
      "a",
      "b\nd",
      "\t",
      "c\\n;",
      "$(d e)",
    ]);
    for (const text of ["a && b", "a; b", "a 2>c"]) {
      assert.deepEqual(line(text).container.Args, ["a"]);
      assert.match(line(text).warnings[0]!.message, /use sh -c/);
    }
    assert.throws(() => line('a "b; c'), /quote is not closed/);
    assert.deepEqual(line("a && b", OUTSIDE).container.Args, ["a", "&&", "b"]);
  });

  it("lets an env_file use the service's environment", () => {
    const { container } = web(["env_file: e, environment: { A: own }"], {
      files: { "/project/e": "B=${A}" },
    });
    assert.deepEqual(container.Env, ["A=own", "B=own"]);
  });

  it("does not give an env_file or an empty entry the variables of an include", () => {
    const files = {
      "/project/sub/part.yml":
        "services: { part: { image: a, env_file: e, environment: { A: null } } }",
      "/project/sub/.env": "A=included",
      "/project/sub/e": "B=${A:-unset}",
    };
    assert.deepEqual(web([""], { files }, "include: [sub/part.yml]").container.Env, [
      "A",
      "B=unset",
    ]);
  });

  it("reads a label_file like .env", () => {
    const { container } = web(["label_file: l"], { files: { "/project/l": 'a="b c" # note' } });
    assert.equal(container.Labels!["a"], "b c");
  });

  it("starts a service after those that it links to", () => {
    assert.equal(web(['links: ["db:alias"]']).spec.Labels!["skep.depends-on"], "app_db");
    assert.equal(web(["links: [db]"], OUTSIDE).spec.Labels!["skep.depends-on"], undefined);
    const merged = ["services: { db: { links: [web] } }"];
    assert.throws(() => web(["links: [db]"], { merged }), /wait for each other/);
  });

  it("accepts empty and unlimited values, and several addresses of a host", () => {
    const { container, spec } = web([
      'dns: "", extra_hosts: ["a=1.1.1.1,[::1]"], deploy: { resources: { limits: { pids: -1 } } }',
    ]);
    assert.equal(container.DNSConfig, undefined);
    assert.deepEqual(container.Hosts, ["1.1.1.1 a", "::1 a"]);
    assert.equal(spec.TaskTemplate.Resources!.Limits?.Pids, undefined);
  });

  it("lets a later port without an address replace the one at 0.0.0.0", () => {
    const later = "ports: [{ target: 80, published: 8080, mode: host }]";
    const { Ports = [] } = web(['ports: ["0.0.0.0:8080:80"]', later]).spec.EndpointSpec ?? {};
    assert.deepEqual(
      Ports.map(({ PublishMode }) => PublishMode),
      ["host"],
    );
  });

  it("takes the last mode of a port, whether its number is quoted or not", () => {
    const quoted = 'ports: [{ target: 80, published: "8080", mode: host }]';
    const { spec } = web([quoted, "ports: [{ target: 80, published: 8080 }]", quoted]);
    assert.deepEqual(
      spec.EndpointSpec!.Ports!.map(({ PublishMode }) => PublishMode),
      ["host"],
    );
  });

  it("counts a port or a mount once, however it is spelled", () => {
    const { spec, container } = web([
      'ports: ["80-81:80-81", "0.0.0.0:80:80"], volumes: ["/a:/x", "/b:/x/"]',
      'ports: [{ target: 81, published: 81 }], volumes: ["/c:/x"]',
    ]);
    assert.deepEqual(
      spec.EndpointSpec!.Ports!.map((port) => port.PublishedPort),
      [80, 81],
    );
    assert.deepEqual(
      container.Mounts!.map((mount) => mount.Source),
      ["/c"],
    );
  });

  it("needs the file of a secret only if a service uses it", () => {
    const secrets = "secrets: { key: { file: missing } }";
    assert.deepEqual(web([""], {}, secrets).secrets, []);
    assert.throws(() => web(["secrets: [{ source: key }]"], {}, secrets), /there is no file/);
    assert.throws(() => web([""], OUTSIDE, secrets), /there is no file/);
  });

  it("spells the project's name as Compose does", () => {
    assert.equal(web([""], { stack: "" }, "name: _My.Shop-1").name, "myshop-1");
  });

  it("prefers --profile to COMPOSE_PROFILES", () => {
    const options = { profiles: ["b"], variables: { COMPOSE_PROFILES: "a" } };
    assert.equal(web(["profiles: [a]"], options).services.length, 1);
    assert.equal(web(["profiles: [a]"], { ...options, ...OUTSIDE }).services.length, 2);
  });

  it("passes no_cache_filter on, and refuses a service without build as a build context", () => {
    assert.deepEqual(web(["build: { no_cache_filter: a }"]).builds![0]!.options, [
      "--no-cache-filter=a",
    ]);
    assert.throws(
      () => web(['build: { additional_contexts: { a: "service:db" } }']),
      errorWith({ reason: "undefined-reference", mentions: ["service:db"] }),
    );
  });

  it("accepts restart's words as a condition, dots in names, and braces in a variable", () => {
    for (const word of ["always", "unless-stopped"]) {
      const { services, networks } = loadText(
        `services: { a.b: { image: a, networks: [c.d], environment: ["T={{ .Id }}"], deploy: { restart_policy: { condition: ${word} } } } }\nnetworks: { c.d: {} }`,
        { isCompose: true },
      );
      assert.deepEqual(
        [services[0]!.Name, networks[0]!.name, services[0]!.TaskTemplate.RestartPolicy],
        ["app_a-b", "app_c-d", { Condition: "any" }],
      );
    }
  });
});

describe("Compose's meaning of merged files", () => {
  it("does not take a service or a variable for the field of the same name", () => {
    const { services } = loadText("services: { test: { image: a, environment: { dns: a } } }", {
      merged: ["services: { test: { environment: { dns: b } } }"],
      isCompose: true,
    });
    const { Image, Env } = services[0]!.TaskTemplate.ContainerSpec!;
    assert.deepEqual([Image, Env], ["a", ["dns=b"]]);
  });

  it("merges the short and long forms of build", () => {
    const { builds } = web(["build: sub", "build: { args: [A=1] }", "build: { args: { B: 2 } }"]);
    assert.equal(builds![0]!.context, "/project/sub");
    assert.deepEqual(builds![0]!.variables, { A: "1", B: "2" });
  });

  it("keeps a value that a later file leaves empty, except that of a variable", () => {
    const fields = ["user: a, environment: { A: a }", "user: null, environment: { A: null }"];
    assert.equal(web(fields).container.User, "a");
    assert.deepEqual(web(fields).container.Env, ["A"]);
    assert.equal(web(fields, OUTSIDE).container.User, undefined);
  });

  it("lets a list of dependencies replace their conditions", () => {
    const fields = ["depends_on: { db: { condition: service_healthy } }", "depends_on: [db]"];
    assert.equal(web(fields).spec.Labels!["skep.depends-on"], "app_db");
    assert.equal(web(fields, OUTSIDE).spec.Labels!["skep.depends-on"], "app_db:healthy");
  });

  it("reads an env_file once, at its first place", () => {
    const files = { "/project/a": "A=a", "/project/b": "A=b" };
    assert.deepEqual(
      web(["env_file: [a, b]", "env_file: [{ path: a }]"], { files }).container.Env,
      ["A=b"],
    );
  });

  it("finds the files of an extended service in its own directory", () => {
    const files = {
      "/project/sub/base.yml":
        "services: { base: { env_file: e, label_file: l, build: { target: a } } }",
      "/project/sub/e": "A=1",
      "/project/sub/l": "a=1",
      "/project/e": "B=2",
      "/project/l": "b=2",
    };
    const { container, builds } = web(
      ["extends: { file: sub/base.yml, service: base }, env_file: e, label_file: l"],
      { files },
    );
    assert.deepEqual(container.Env, ["A=1", "B=2"]);
    assert.deepEqual([container.Labels!["a"], container.Labels!["b"]], ["1", "2"]);
    assert.equal(builds![0]!.context, "/project");
  });

  it("accepts a reset of extends", () => {
    assert.equal(web(["extends: db", "extends: !reset null"]).container.Image, "a");
  });

  it("gives a path the device of the last file", () => {
    const fields = [
      'devices: ["/dev/b:/dev/a"]',
      "devices: [/dev/a]",
      'devices: ["/dev/b:/dev/a"]',
    ];
    assert.equal(
      web(fields, { allowPrivileged: true }).spec.Labels!["skep.devices"],
      "/dev/b:/dev/a",
    );
  });

  it("keeps only the later subnets, and the name of an external volume", () => {
    const objects = (config: string, external: string) =>
      `networks: { default: { ipam: { config: ${config} } } }\nvolumes: { v: { external: ${external} } }`;
    const { networks, container } = web(
      ['volumes: ["v:/v"]'],
      { merged: [objects("[{ subnet: 10.1.0.0/24 }]", "true")] },
      objects(
        "[{ subnet: 10.2.0.0/24 }, { subnet: 10.1.0.0/24, gateway: 10.1.0.1 }]",
        "{ name: old }",
      ),
    );
    assert.deepEqual(networks[0]!.create["IPAM"], {
      Config: [{ Subnet: "10.1.0.0/24", Gateway: "10.1.0.1" }],
    });
    assert.equal(container.Mounts![0]!.Source, "old");
  });
});
