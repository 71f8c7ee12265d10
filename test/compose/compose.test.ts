import assert from "node:assert/strict";
import { errorWith } from "../assert-error.ts";
import { loadText, assertProblem } from "./load-text.ts";

const service = (fields: string, end = ""): string =>
  `services:\n  web:\n    image: nginx\n${fields.replace(/^/gm, "    ")}\n${end}`;
const containerOf = (text: string, options = {}) =>
  loadText(text, options).services[0]?.TaskTemplate.ContainerSpec ?? assert.fail();
const warnings = (text: string, options = {}): readonly string[] =>
  loadText(text, options).warnings.map(({ at, message }) => `${at.line}:${at.column} ${message}`);
const refusal = (text: string, options = {}): string => {
  try {
    loadText(text, options);
  } catch (error) {
    return (error as Error).message;
  }
  return assert.fail("it was read");
};

describe("variables in a Compose file", () => {
  const variables = { SET: "value", EMPTY: "", OTHER: "other" };
  const cases: readonly (readonly [string, string])[] = [
    ["$SET", "value"],
    ["${SET}", "value"],
    ["${NONE:-default}", "default"],
    ["${EMPTY:-default}", "default"],
    ["${EMPTY-default}", ""],
    ["${NONE-default}", "default"],
    ["${SET:+replaced}", "replaced"],
    ["${EMPTY:+replaced}", ""],
    ["${EMPTY+replaced}", "replaced"],
    ["${NONE:-${OTHER}}", "other"],
    ["${NONE:-${NONE:-deep}}", "deep"],
    ["${NONE:-a:b}", "a:b"],
    ["$$SET", "$SET"],
    ["$${SET}", "${SET}"],
    ["5$ and $(date)", "5$ and $(date)"],
    ["{{.Node.ID}}", "{{.Node.ID}}"],
  ];
  for (const [given, wanted] of cases)
    it(`reads ${given} as ${JSON.stringify(wanted)}`, () => {
      assert.equal(containerOf(service(`hostname: '${given}'`), { variables }).Hostname, wanted);
    });

  it("warns about an unset variable, but not about one in an unused default", () => {
    assert.deepEqual(warnings(service("hostname: a${NONE}\nuser: ${SET:-$NONE}"), { variables }), [
      "4:15 the variable NONE is not set: it is replaced with an empty string",
    ]);
  });

  it("rejects a missing required variable with the file's error message", () => {
    assert.equal(
      refusal(service("hostname: ${NONE:?name the host}")),
      "compose.yml:4:15: the variable NONE is required: name the host",
    );
    assert.throws(
      () => loadText(service("hostname: ${SET/a/b}")),
      errorWith({ reason: "syntax", mentions: ["${SET/a/b}", "${NAME:-default}"] }),
    );
  });

  it("fall back to .env when unset in the environment", () => {
    const files = {
      "/project/.env": "A=1\nB='$A' # c\nC=\"x\\ty\"\nexport D=${A}2\n\n# E=1\nSET=no",
    };
    const text = service("command: ['$A', '$B', '$C', '$D', '$SET']");
    assert.deepEqual(containerOf(text, { files, variables }).Args, [
      "1",
      "$A",
      "x\ty",
      "12",
      "value",
    ]);
  });
});

describe("values of a Compose file", () => {
  it("follow YAML's types, with a warning when that changes the text", () => {
    const text = service(
      "environment:\n  A: 1.10\n  B: yes\n  C: 0777\n  D: '0777'\n  E: 1e3\n  F: 2024-01-01",
    );
    assert.deepEqual(containerOf(text).Env, [
      "A=1.1",
      "B=yes",
      "C=511",
      "D=0777",
      "E=1000",
      "F=2024-01-01",
    ]);
    assertProblem(loadText(text).warnings[0], {
      reason: "wrong-type",
      mentions: [":5:10: ", "1.10", "quotes"],
    });
    assert.equal(warnings(text).length, 3);
  });

  it("accept yes and no for every boolean", () => {
    for (const word of ["yes", "on", "true", "True", '"true"'])
      assert.equal(containerOf(service(`read_only: ${word}`)).ReadOnly, true);
    assert.equal(containerOf(service("init: off")).Init, false);
    assert.match(refusal(service("init: maybe")), /4:5: .*init: "maybe" is neither true nor false/);
    assert.match(
      refusal(service("deploy: { labels: { skep.volme: sticky } }")),
      /4:15: .*deploy.labels: unknown label "skep.volme".*did you mean skep.volume\?/,
    );
  });

  it("treat 22:22 as a port mapping, not as a YAML 1.1 number", () => {
    const { services } = loadText(service("ports: [22:22, 53:53/udp]"));
    const ports = services[0]?.EndpointSpec?.Ports?.map((port) => port.PublishedPort);
    assert.deepEqual(ports, [22, 53]);
  });

  it("read file modes as octal, or as decimal like Docker with a warning", () => {
    const withMode = (mode: string): string =>
      service(`configs: [{ source: c, mode: ${mode} }]`, "configs: { c: { content: x } }");
    for (const mode of ["0440", "0o440", '"0440"', '"440"', "288"]) {
      assert.equal(containerOf(withMode(mode)).Configs?.[0]?.File?.Mode, 0o440, mode);
      assert.deepEqual(warnings(withMode(mode)), [], mode);
    }
    assert.equal(containerOf(withMode("440")).Configs?.[0]?.File?.Mode, 440);
    assert.match(warnings(withMode("440"))[0] ?? "", /440 is a decimal number.*0670.*write 0440/);
    for (const mode of ["rw", '"0999"', "99999"])
      assert.throws(
        () => loadText(withMode(mode)),
        errorWith({
          reason: "invalid-value",
          field: "services.web.configs.mode",
          mentions: [":4:28: "],
        }),
        mode,
      );
  });

  it("are reported with file, line and column, all at once", () => {
    const text = service("imge: x\nstop_grace_period: soon\ndeploy: { replicas: -1 }");
    assert.deepEqual(refusal(text).split("\n"), [
      "compose.yml:5:5: services.web.stop_grace_period: " +
        'invalid duration "soon": use a form like 10s, 1m30s or 250ms',
      "compose.yml:6:15: services.web.deploy.replicas: -1 is not a whole number of 0 or more",
      "compose.yml:4:5: services.web.imge: unknown field; did you mean image?",
    ]);
  });
});

describe("the text of Compose files", () => {
  const text = service("hostname: ünï");

  it("may have a byte-order mark and CRLF line endings", () => {
    const saved = `\uFEFF${text.replaceAll("\n", "\r\n")}`;
    assert.equal(containerOf(saved).Hostname, "ünï");
  });

  it("is rejected with the cause if it cannot be read correctly", () => {
    assert.match(refusal("services:\n\tweb:\n"), /2:1: Tabs are not allowed/);
    const tabbed = `x-text: |\n  a\n  \tb\n${service("hostname: a: b")}`;
    assert.match(refusal(tabbed), /7:\d+: (?!.*tabs)/);
    assert.match(refusal(`\`\`\`yaml\n${text}\`\`\``), /1:1: .*reserved character `/);
    assert.match(refusal(service("hostname: a\nhostname: b")), /5:5: duplicate key/);
    assert.throws(() => loadText("- a"), errorWith({ reason: "wrong-type", mentions: [":1:1: "] }));
    assert.match(refusal(service("hostname: *none")), /no anchor|Unresolved alias/);
  });

  it("is rejected if its aliases expand to too many values", () => {
    const lines = Array.from({ length: 12 }, (_, i) =>
      i === 0 ? "x-0: &a0 [1,2,3,4,5,6,7,8,9]" : `x-${i}: &a${i} [${`*a${i - 1},`.repeat(9)}]`,
    );
    assert.match(refusal(`${lines.join("\n")}\n${text}`), /expand to more than 500000 values/);
  });
});

describe("several files", () => {
  const base = `services:
  web:
    image: nginx:1
    command: [a, b]
    environment: [A=1, B=2]
    ports: ["80:80"]
    volumes: ["data:/data"]
volumes: { data: , other: }`;

  it("merge fields and entries by key, and replace commands whole", () => {
    const over = `services:
  web:
    image: nginx:2
    command: [c]
    environment: { B: 3, C: "4" }
    ports: ["81:81"]
    volumes: ["other:/data"]`;
    const [web] = loadText(base, { merged: [over] }).services;
    const container = web?.TaskTemplate.ContainerSpec;
    assert.deepEqual(
      [container?.Image, container?.Args, container?.Env],
      ["nginx:2", ["c"], ["A=1", "B=3", "C=4"]],
    );
    assert.deepEqual(
      web?.EndpointSpec?.Ports?.map((port) => port.TargetPort),
      [80, 81],
    );
    assert.deepEqual(
      container?.Mounts?.map((mount) => mount.Source),
      ["app_other"],
    );
  });

  it("can reset or override a field", () => {
    const over = "services: { web: { environment: !reset null, ports: !override ['90:90'] } }";
    const [web] = loadText(base, { merged: [over] }).services;
    assert.equal(web?.TaskTemplate.ContainerSpec?.Env, undefined);
    assert.deepEqual(
      web?.EndpointSpec?.Ports?.map((port) => port.TargetPort),
      [90],
    );
  });

  it("support include and extends, with paths relative to each file", () => {
    const files = {
      "/project/db/compose.yml":
        "services: { db: { image: pg, volumes: ['./init:/init'], env_file: db.env } }",
      "/project/db/db.env": 'USER="db"\n#no\nPLAIN',
      "/project/common.yml": "services: { base: { image: b, user: '1', environment: { A: 1 } } }",
    };
    const text = `include: [db/compose.yml]
services:
  web: { extends: { file: common.yml, service: base }, environment: { B: 2 } }`;
    const { services } = loadText(text, { files, variables: { PLAIN: "p" } });
    const [db, web] = services.map(({ TaskTemplate }) => TaskTemplate.ContainerSpec);
    assert.equal(db?.Mounts?.[0]?.Source, "/project/db/init");
    assert.deepEqual(db?.Env, ["PLAIN=p", 'USER="db"']);
    assert.deepEqual([web?.Image, web?.User, web?.Env], ["b", "1", ["A=1", "B=2"]]);
    assert.match(refusal("include: [none.yml]"), /1:11: there is no file \/project\/none.yml/);
    const circle = "services: { a: { extends: b, image: x }, b: { extends: a } }";
    assert.match(refusal(circle), /extends itself/);
  });
});

describe("a stack", () => {
  it("contains the services of the selected profiles", () => {
    const text = "services: { a: { image: x }, b: { image: x, profiles: [debug] } }";
    const names = (profiles: readonly string[]) =>
      loadText(text, { profiles }).services.map(({ Name }) => Name);
    assert.deepEqual(names([]), ["app_a"]);
    assert.deepEqual(names(["debug"]), ["app_a", "app_b"]);
  });

  it("starts its services in the order of depends_on", () => {
    const text = `services:
  a: { image: x, depends_on: { b: { condition: service_healthy }, c: { condition: service_started, required: false } } }
  b: { image: x, depends_on: [d] }
  d: { image: x }`;
    const gates = loadText(text).services.map(({ Labels }) => Labels?.["skep.depends-on"]);
    assert.deepEqual(gates, ["app_b:healthy", "app_d", undefined]);
    assert.match(refusal(service("depends_on: [none]")), /there is no service none/);
  });

  it("takes secrets and configs from files, variables and inline content", () => {
    const text = service(
      "secrets: [a, b]\nconfigs: [c]",
      `secrets:
  a: { file: ./a.txt }
  b: { environment: TOKEN }
configs:
  c: { content: "v=\${TOKEN}" }`,
    );
    const files = { "/project/a.txt": "from a file" };
    const { secrets, configs } = loadText(text, { files, variables: { TOKEN: "t" } });
    const held = [...secrets, ...configs].map(
      ({ name, data }) => `${name} ${Buffer.from(data).toString()}`,
    );
    assert.deepEqual(held, ["app_a from a file", "app_b t", "app_c v=t"]);
    assert.throws(
      () => loadText(text, { variables: { TOKEN: "t" } }),
      errorWith({ reason: "undefined-reference", field: "secrets.a.file", mentions: ["./a.txt"] }),
    );
    assert.throws(
      () => loadText(text, { files }),
      errorWith({
        reason: "undefined-reference",
        field: "secrets.b.environment",
        mentions: ["TOKEN"],
      }),
    );
  });

  it("reports keys that a swarm ignores, and their replacements", () => {
    assert.deepEqual(
      warnings(service("container_name: x\nprivileged: true\nvolumes: ['/a:/b:ro,z']")),
      [
        "4:5 services.web.container_name: has no effect in a swarm: tasks have names of their own",
        '6:15 the option "z" of a volume has no effect in a swarm',
        "5:5 services.web.privileged: has no effect without swarm stack deploy --allow-privileged, because it gives access to the node",
      ],
    );
  });

  it("publishes ports on the specified addresses", () => {
    const ports = [
      "'127.0.0.1:8080:80'",
      "'[::1]:8080:80'",
      "'0.0.0.0:8443:443'",
      "'[::]:8443:443'",
      "{ target: 53, protocol: udp, mode: host, host_ip: eth1 }",
    ];
    const [spec] = loadText(service(`ports: [${ports.join(", ")}]`)).services;
    const labels = Object.entries(spec?.Labels ?? {}).filter(([key]) => key.startsWith("skep."));
    assert.deepEqual(labels, [
      ["skep.publish.target.53/udp", "eth1"],
      ["skep.publish.8080/tcp", "127.0.0.1,::1"],
    ]);
    assert.deepEqual(spec?.EndpointSpec?.Ports, [
      { Protocol: "udp", TargetPort: 53, PublishMode: "host" },
      { Protocol: "tcp", TargetPort: 80, PublishedPort: 8080, PublishMode: "ingress" },
      { Protocol: "tcp", TargetPort: 443, PublishedPort: 8443, PublishMode: "ingress" },
    ]);
    assert.match(refusal(service("ports: ['localhost:80:80']")), /write 127\.0\.0\.1/);
    assert.match(refusal(service("ports: [{ target: 1, host_ip: 10.1.2 }]")), /on "10\.1\.2"/);
    assert.match(refusal(service("ports: ['lo:80:80', '80:81']")), /80\/tcp is published twice/);
  });

  it("requires a name that is a valid prefix for service names", () => {
    assert.throws(
      () => loadText(service(""), { stack: "a/b" }),
      errorWith({ reason: "invalid-name", mentions: ['"a/b"'] }),
    );
    assert.match(refusal(service(""), { stack: "" }), /the stack needs a name/);
    assert.equal(loadText(`name: own\n${service("")}`, { stack: "" }).name, "own");
  });
});
