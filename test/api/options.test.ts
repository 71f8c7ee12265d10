/** lib/ cannot import proto/, so these tests check the option table against the messages. */
import assert from "node:assert/strict";
import type { Enum, Field, Type } from "protobufjs";
import { privilegesIn } from "../../api/access/operator-rules.ts";
import { JsonObject } from "../../api/json-object.ts";
import { readServiceSpec, serviceSpecJson } from "../../api/translate/service-spec.ts";
import { readSwarmSpec, swarmSpecJson } from "../../api/translate/swarm-spec.ts";
import { hostAccessChange } from "../../contract/views/host-access.ts";
import { SERVICE_OPTIONS, SWARM_OPTIONS, type SkepOption } from "../../contract/options/table.ts";
import { mustBeStorable } from "../../manager/store/unstorable.ts";
import { BASELINE_FIELDS } from "../../proto/baseline-fields.ts";
import { codec, messageType } from "../../proto/codec.ts";
import {
  MetricGateComparison,
  ServiceDependencyCondition,
  VolumePolicy,
} from "../../proto/generated.ts";
import { unstorable } from "../../proto/storable.ts";

const SAMPLES: Readonly<Record<string, readonly string[]>> = {
  string: ["text"],
  list: ["a,b"],
  bool: ["true"],
  uint: ["7"],
  duration: ["1m30s"],
  grace: ["1m30s", "0s", "never"],
  "skep.autoscale": ["min=2,max=9,cpu=70%,cool-down=5m,dry-run,metric=http://m/a,b / 5"],
  "skep.https": ["a.test:80,a.test/api:81"],
  "skep.https.allow": ["192.0.2.0/24,2001:db8::/32"],
  "skep.metrics.allow": ["192.0.2.0/24,2001:db8::/32"],
  "skep.ready": ["http:80/a?b=c", "http:80"],
  "skep.ready.headers": ["Host: a.example:8,X-B: c d"],
  "skep.live.headers": ["Host: a.example"],
  "skep.sidecar.essential": ["true", "false"],
  "skep.backup.pause": ["true"],
  "skep.stopped": ["true"],
  "skep.writable-secrets": ['["/a,b","c"]'],
  "skep.read-only-directories": ['[{"Name":"/a","UID":"1","GID":"2","Mode":448}]'],
  "skep.live": ["tcp:5432"],
  "skep.depends-on": ["a,b:healthy,c:completed"],
  "skep.post-start": ['[{"Command":["a","b"],"Env":["A=1"],"User":"u","Dir":"/d"}]'],
  "skep.pre-stop": ['[{"Command":["a"]},{"Command":["b"]}]'],
  "skep.rebalance.warm-up": ["0s", "5m0s"],
  "skep.offsite.min-age": ["0s", "48h0m0s"],
  "skep.update.gate.metric": ["http://m <= 0.5"],
  "skep.update.steps": ["10%, pause 5m, wait"],
};

/** A needed label, and those that it needs in turn. */
function labelsFor(needs: string | undefined): Record<string, string> {
  if (!needs) return {};
  return { [needs]: SAMPLES[needs]?.[0] ?? "text", ...labelsFor(SERVICE_OPTIONS[needs]?.needs) };
}

/** Labels that set the option to values other than its default. */
function samplesOf(label: string, { type, needs, field }: SkepOption): Record<string, string>[] {
  const { kind } = type;
  const texts = typeof kind === "string" ? SAMPLES[kind] : kind.filter((word) => type.parse(word));
  assert.ok(texts?.length, label);
  return (SAMPLES[label] ?? texts).map((text) => ({
    own: "kept",
    [label]: text,
    ...labelsFor(needs),
    ...(field?.startsWith("task.process.") && { "skep.runtime": "process" }),
  }));
}

const json = (value: object): JsonObject => JsonObject.parse(JSON.stringify(value));
const withPolicy = (word: string) =>
  readSwarmSpec(json({ Labels: { "skep.volume-policy": word } }));
const ContainerSpec = { Image: "process", Args: ["true"], User: "nobody" };
const service = (Labels: object) =>
  readServiceSpec(json({ Labels, TaskTemplate: { ContainerSpec } }), "");

function fieldAt(type: Type, [name = "", ...rest]: readonly string[]): Field | undefined {
  const field = type.fields[type.oneofs?.[name]?.oneof[0] ?? name];
  return rest.length === 0 ? field : fieldAt(field?.resolvedType as Type, rest);
}

describe("the table of skep. options", () => {
  for (const [label, option] of Object.entries(SERVICE_OPTIONS).filter(([, { field }]) => field))
    it(`stores ${label} of a service, and requires the role of its row`, () => {
      for (const labels of samplesOf(label, option)) {
        const spec = service(labels);
        const stored = codec("ServiceSpec").decode(codec("ServiceSpec").encode(spec));
        assert.deepEqual(stored, spec);
        assert.deepEqual(stored.annotations?.labels, { own: "kept" });
        assert.deepEqual(serviceSpecJson(stored).Labels, labels);
        assert.equal(privilegesIn("TaskSpec", stored.task).length > 0, Boolean(option.adminOnly));
      }
    });

  for (const [label, option] of Object.entries(SWARM_OPTIONS))
    it(`stores ${label} of the swarm`, () => {
      for (const Labels of samplesOf(label, option)) {
        const spec = readSwarmSpec(json({ Labels }));
        const stored = codec("ClusterSpec").decode(codec("ClusterSpec").encode(spec));
        assert.deepEqual(stored, spec);
        assert.deepEqual(swarmSpecJson(stored).Labels, Labels);
      }
    });

  it("names a field for every option but the owner, the mode and those that service-spec.ts reads", () => {
    const without = Object.keys(SERVICE_OPTIONS).filter((label) => !SERVICE_OPTIONS[label]?.field);
    assert.deepEqual(without, [
      "skep.runtime",
      "skep.team",
      "skep.compose",
      "skep.sidecars",
      "skep.pre-start",
      "skep.publish.PORT/PROTOCOL",
    ]);
  });

  it("numbers the words of each choice as its enum does", () => {
    const tables = { ServiceSpec: SERVICE_OPTIONS, ClusterSpec: SWARM_OPTIONS };
    for (const [name, table] of Object.entries(tables))
      for (const { field, type } of Object.values(table)) {
        if (!field || typeof type.kind === "string" || type.kind.length === 1) continue;
        if (type.isPartial) continue;
        const stored = fieldAt(messageType(name), field.split("."));
        if (stored?.type === "bool") {
          assert.deepEqual(
            type.kind.map((word) => type.parse(word)),
            [false, true],
          );
          continue;
        }
        const values = stored?.resolvedType as Enum;
        for (const word of type.kind) {
          const constant = values.valuesById[Number(type.parse(word))] ?? "";
          assert.match(constant, new RegExp(`(^|_)${word.replaceAll("-", "_")}$`, "i"));
        }
      }
    assert.deepEqual(
      ["default", "wait", "start-empty"]
        .map(withPolicy)
        .map((one) => [one.volumePolicy, one.startsEmpty]),
      [
        [VolumePolicy.UNSET, false],
        [VolumePolicy.WAIT, false],
        [VolumePolicy.UNSET, true],
      ],
    );
    const { STARTED, HEALTHY, COMPLETED } = ServiceDependencyCondition;
    const { dependsOn } = service({ "skep.depends-on": "a,b:healthy,c:completed" });
    assert.deepEqual(
      dependsOn.map(({ condition }) => condition),
      [STARTED, HEALTHY, COMPLETED],
    );
    const { LESS, AT_MOST, GREATER, AT_LEAST } = MetricGateComparison;
    const comparison = (sign: string) =>
      service({ "skep.update.gate.metric": `u ${sign} 1` }).release?.gateMetric?.comparison;
    assert.deepEqual(["<", "<=", ">", ">="].map(comparison), [LESS, AT_MOST, GREATER, AT_LEAST]);
  });

  it("holds back only the volume policy start-empty while a manager has the baseline's fields", () => {
    const missing = new Map(unstorable([...BASELINE_FIELDS].join(" ")).map((key) => [key, ["m2"]]));
    const check = (word: string) => mustBeStorable("ClusterSpec", withPolicy(word), missing);
    for (const word of ["", "default", "wait"]) check(word);
    assert.throws(() => check("start-empty"), {
      details: { reason: "not-storable-yet", field: "ClusterSpec.startsEmpty", managers: "m2" },
    });
  });

  it("says in a user's words why the backups cannot be switched off while a manager has the baseline's fields", () => {
    const missing = new Map(unstorable([...BASELINE_FIELDS].join(" ")).map((key) => [key, ["m2"]]));
    const spec = { ...withPolicy(""), makesNoBackups: true };
    assert.throws(() => mustBeStorable("ClusterSpec", spec, missing), {
      message:
        /^switching the swarm's backups off .* m2 .*Upgrade all managers.*--backup-schedule default$/,
    });
  });

  it("shows in a plan the same protections of Docker's API that an operator may not lift", () => {
    const tmpfs = (option: string) => ({
      Mounts: [{ Type: "tmpfs", Target: "/t", TmpfsOptions: { Options: [[option]] } }],
    });
    const hook = (Privileged: boolean) => ({
      "skep.post-start": JSON.stringify([{ Command: ["true"], Privileged }]),
    });
    const cases: readonly (readonly [isPrivilege: boolean, fields: object, labels?: object])[] = [
      [false, {}],
      [true, { Privileges: { Seccomp: { Mode: "unconfined" } } }],
      [false, { Privileges: { Seccomp: { Mode: "default" } } }],
      [true, { Privileges: { AppArmor: { Mode: "disabled" } } }],
      [false, { Privileges: { AppArmor: { Mode: "default" } } }],
      [true, { Privileges: { SELinuxContext: { Type: "spc_t" } } }],
      [false, { Privileges: { NoNewPrivileges: true } }],
      [true, tmpfs("dev")],
      [false, tmpfs("noexec")],
      [true, {}, hook(true)],
      [false, {}, hook(false)],
      [true, { Groups: ["docker"] }, { "skep.runtime": "process" }],
      [false, { Groups: ["docker"] }],
    ];
    for (const [isPrivilege, fields, labels] of cases) {
      const TaskTemplate = { ContainerSpec: { ...ContainerSpec, ...fields } };
      const given = { Labels: { ...labels }, TaskTemplate };
      const refused = privilegesIn("TaskSpec", readServiceSpec(json(given), "").task);
      const shown = hostAccessChange(undefined, given, new Map());
      assert.equal(refused.length > 0, isPrivilege, JSON.stringify(given));
      assert.equal(shown !== undefined, isPrivilege, JSON.stringify(given));
    }
  });

  it("counts a device of a process as a host privilege", () => {
    const { task } = service({ "skep.runtime": "process", "skep.devices": "/dev/x" });
    assert.deepEqual(privilegesIn("TaskSpec", task), ["the device /dev/x"]);
  });

  it("stores nothing for empty and default values", () => {
    const labels = {
      "skep.affinity": " , ",
      "skep.backup.stop": "false",
      "skep.network.proxy-protocol": "none",
      "skep.runtime": "container",
      "skep.strategy": "",
    };
    assert.deepEqual(service(labels), service({}));
  });

  it("accepts skep.backup.pause=false only where nothing would be paused", () => {
    const labels = { "skep.backup.schedule": "0 3 * * *", "skep.backup.pause": "false" };
    assert.throws(() => service(labels), /invalid skep\.backup\.pause/);
    for (const other of [{ "skep.backup.command": "dump" }, { "skep.backup.stop": "true" }])
      assert.equal(service({ ...labels, ...other }).volumeBackup?.pause, false);
  });

  it("suggests the nearest name for a misspelled label", () => {
    const meant = {
      "skep.stategy": "skep.strategy",
      "skep.volmue": "skep.volume",
      "skep.backup.timezone": "skep.backup.time-zone",
      "skep.proxy-protocol": "skep.network.proxy-protocol",
      "skep.pubish.80/tcp": "skep.publish.PORT/PROTOCOL",
    };
    for (const [label, name] of Object.entries(meant))
      assert.throws(() => service({ [label]: "x" }), {
        status: 400,
        message: `unknown label "${label}": the prefix skep. is reserved; did you mean ${name}?`,
      });
    assert.throws(() => service({ "skep.xyz": "" }), /docs\/api.md lists its labels$/);
    const Labels = { "skep.reboot_grace": "1m" };
    assert.throws(() => readSwarmSpec(json({ Labels })), /did you mean skep.reboot-grace\?/);
  });

  it("refuses a line break anywhere in the headers of a probe", () => {
    for (const text of ["A: b\r\nC: d", "A: b,\nC: d", "A: b\r"])
      assert.throws(() => service({ "skep.ready": "http:80", "skep.ready.headers": text }), {
        status: 400,
        details: { reason: "invalid-value", field: "skep.ready.headers" },
      });
  });
});
