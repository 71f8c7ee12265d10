import assert from "node:assert/strict";
import { specChanges, changeText } from "../../contract/views/spec-changes.ts";
import type { ServiceSpec } from "../../contract/api/service-types.ts";
import { assertMentions, errorWith } from "../assert-error.ts";
import { loadText } from "./load-text.ts";

const files = { "/project/profile.json": '{ "a": 1 }', "/project/labels": '# c\na=1\nb="2"\n' };

function load(
  keys: string,
  allowPrivileged = false,
): { spec: ServiceSpec; warnings: string; reasons: string } {
  const text = `services: { web: { image: x, ${keys} } }\nnetworks: { back: {} }`;
  const { services, warnings } = loadText(text, { files, allowPrivileged });
  return {
    spec: services[0] ?? assert.fail(),
    warnings: warnings.map(({ message }) => message).join("\n"),
    reasons: warnings.map(({ reason }) => reason).join(),
  };
}

/** The fields in which a service with the keys differs from one without. */
const effectOf = (spec: ServiceSpec): string =>
  specChanges(load("").spec, spec).map(changeText).join("; ");

const reserving = (device: string): string =>
  `deploy: { resources: { reservations: { devices: [${device}] } } }`;

describe("the Compose keys that docker stack ignores", () => {
  it("set an interface name, unless the engine assigns such names itself", () => {
    const named = (name: string) => load(`networks: { back: { interface_name: ${name} } }`);
    assert.deepEqual(named("data").spec.TaskTemplate.Networks?.[0]?.DriverOpts, {
      "com.docker.network.endpoint.ifname": "data",
    });
    assert.match(named("eth3").warnings, /interface_name.*has no effect/);
  });

  it("take effect without a flag or a warning if they give no access to the node", () => {
    const effects = {
      "mem_limit: 8m, memswap_limit: 9m":
        "Resources.Limits.MemoryBytes 8388608; Resources.SwapBytes 1048576",
      "mem_limit: 8m, memswap_limit: -1":
        "Resources.Limits.MemoryBytes 8388608; Resources.SwapBytes -1",
      "mem_reservation: 8m": "Resources.Reservations.MemoryBytes 8388608",
      "mem_swappiness: 0": "Resources.MemorySwappiness 0",
      "cpus: 1.5, pids_limit: 9": "Resources.Limits.NanoCPUs 1500000000; Resources.Limits.Pids 9",
      "cpu_quota: 25000, cpu_period: 50000": "Resources.Limits.NanoCPUs 500000000",
      "pids_limit: -1, mem_limit: 0, cpus: 0, privileged: false, devices: []": "",
      "mem_limit: ''": "",
      "cpus: '', pids_limit: '', shm_size: '', tmpfs: '', privileged: ''": "",
      "tmpfs: [''], ipc: private": "",
      "security_opt: [no-new-privileges=True]": "Privileges.NoNewPrivileges true",
      "security_opt: ['no-new-privileges:1']": "Privileges.NoNewPrivileges true",
      "security_opt: ['no-new-privileges:0', no-new-privileges=False]": "",
      "group_add: [video, 44], dns_opt: [use-vc]": "Groups +video +44; DNSConfig.Options +use-vc",
      "label_file: labels, labels: { a: own }": "Labels.a own; Labels.b 2",
      "security_opt: ['no-new-privileges:true', seccomp=builtin]":
        "Privileges.NoNewPrivileges true",
      "platform: linux/arm64/v8":
        "Placement.Constraints +node.platform.os==linux +node.platform.arch==aarch64",
      "scale: 3": "Replicated.Replicas 3",
      'restart: "no"': "RestartPolicy.Condition none",
    };
    for (const [keys, effect] of Object.entries(effects)) {
      const { spec, warnings } = load(keys);
      assert.deepEqual([effectOf(spec), warnings], [effect, ""], keys);
    }
  });

  it("become mounts", () => {
    const bind =
      "{ type: bind, source: /a, target: /a, bind: { create_host_path: true, recursive: disabled } }";
    const { spec, warnings } = load(
      `shm_size: 1gb, tmpfs: [/run, "/t/:ro,exec,size=2m,mode=0750,uid=7"], volumes: [${bind}]`,
    );
    const TmpfsOptions = { SizeBytes: 2 << 20, Mode: 0o750, Options: [["exec"], ["uid", "7"]] };
    assert.equal(warnings, "");
    assert.deepEqual(spec.TaskTemplate.ContainerSpec?.Mounts, [
      {
        Type: "bind",
        Source: "/a",
        Target: "/a",
        BindOptions: { CreateMountpoint: true, NonRecursive: true },
      },
      { Type: "tmpfs", Target: "/run" },
      { Type: "tmpfs", Target: "/t", ReadOnly: true, TmpfsOptions },
      { Type: "tmpfs", Target: "/dev/shm", TmpfsOptions: { SizeBytes: 1 << 30 } },
    ]);
  });

  it("take effect only with the flag if they give access to the node", () => {
    const effects = {
      "privileged: true": /^Labels.skep.privileged true$/,
      "pid: host, ipc: host, uts: host, cgroup: host, userns_mode: host":
        /namespaces cgroup,ipc,pid,user,uts$/,
      "devices: [/dev/a:/dev/a, /dev/b:r, { source: /dev/c, target: /dev/d }]":
        /devices \/dev\/a,\/dev\/b:\/dev\/b:r,\/dev\/c:\/dev\/d$/,
      "device_cgroup_rules: ['c 1:3 mr']": /device-cgroup-rules c 1:3 mr$/,
      "network_mode: host": /^Networks -.*app_default.* \+\{"Target":"host"\}$/,
      "security_opt: ['seccomp:unconfined']": /^Privileges.Seccomp.Mode unconfined$/,
      "security_opt: [apparmor=unconfined]": /^Privileges.AppArmor.Mode disabled$/,
      "security_opt: [label=disable]": /"Disable":true/,
      "gpus: all": /devices nvidia.com\/gpu=all$/,
      [reserving("{ capabilities: [gpu] }")]: /devices nvidia.com\/gpu=all$/,
      [reserving("{ driver: nvidia, device_ids: ['0', '3'] }")]:
        /nvidia.com\/gpu=0,nvidia.com\/gpu=3$/,
      [reserving("{ driver: cdi, device_ids: [amd.com/gpu=1] }")]: /devices amd.com\/gpu=1$/,
      [reserving("{ capabilities: [gpu], count: 2 }")]: /"Kind":"gpu","Value":2/,
    };
    for (const [keys, effect] of Object.entries(effects)) {
      const [withheld, allowed] = [load(keys), load(keys, true)];
      assert.equal(effectOf(withheld.spec), "", keys);
      assert.match(
        withheld.warnings,
        /^services\.web\..* without swarm stack deploy --allow-privileged/,
        keys,
      );
      assert.match(effectOf(allowed.spec), effect, keys);
      assert.equal(allowed.warnings, "", keys);
    }
  });

  it("are refused without the flag if they can also take rights away", () => {
    const effects = {
      "security_opt: [seccomp=profile.json]":
        /Mode custom; Privileges.Seccomp.Profile eyJhIjoxfQ==$/,
      "security_opt: ['label:type:spc_t', 'label=level:s0:c1']": /"Type":"spc_t","Level":"s0:c1"/,
      "network_mode: bridge": /\+\{"Target":"bridge"\}$/,
    };
    for (const [keys, effect] of Object.entries(effects)) {
      assert.throws(() => load(keys), /enforced only with .* --allow-privileged/, keys);
      assert.match(effectOf(load(keys, true).spec), effect, keys);
    }
    assert.throws(() => load("security_opt: [seccomp=none.json]", true), /no file none.json/);
  });

  it("need the flag for a tmpfs with devices, and for the groups of a process", () => {
    for (const [keys, effect] of [
      ["tmpfs: '/t:dev'", /\["dev"\]/],
      ["group_add: [docker], deploy: { labels: { skep.runtime: process } }", /"Groups"/],
    ] as const) {
      assert.doesNotMatch(JSON.stringify(load(keys).spec), effect);
      assert.match(JSON.stringify(load(keys, true).spec), effect);
    }
  });

  it("yield to an equivalent setting that docker stack supports", () => {
    const winners = {
      "mem_limit: 10m": "deploy: { resources: { limits: { memory: 9m } } }",
      "scale: 2": "deploy: { mode: global }",
      "scale: 3": "deploy: { replicas: 0 }",
      'restart: "no"': "deploy: { restart_policy: { delay: 1s } }",
      "platform: linux/amd64":
        "deploy: { placement: { constraints: [node.platform.os == linux, node.platform.arch == aarch64] } }",
      "shm_size: 1g": "volumes: [/dev/shm:/dev/shm]",
      "network_mode: host": "networks: [back]",
      "privileged: true": "deploy: { labels: { skep.privileged: 'false' } }",
      "gpus: all":
        "deploy: { resources: { reservations: { generic_resources: [{ discrete_resource_spec: { kind: NVIDIA-GPU, value: 1 } }] } } }",
    };
    for (const [key, winner] of Object.entries(winners)) {
      const { spec, reasons } = load(`${key}, ${winner}`, true);
      assert.deepEqual(spec, load(winner).spec, key);
      assert.equal(reasons, "conflicting-options", key);
    }
    assert.equal(
      load("mem_limit: 9m, deploy: { resources: { limits: { memory: 9M } } }").warnings,
      "",
    );
  });

  it("do not fail a deployment on an invalid value, unless the flag enables them", () => {
    const ordinary = ["platform: a/b/c/d", "scale: -1", "label_file: none", "pid: 'service:db'"];
    const privileged = [
      "devices: [/etc/shadow]",
      "devices: ['/dev/a,/dev/b']",
      "devices: [/dev/../etc]",
      "device_cgroup_rules: [all]",
      "gpus: some",
      reserving("{ capabilities: [tpu] }"),
    ];
    for (const keys of [...ordinary, ...privileged]) {
      const { spec, warnings } = load(keys);
      assert.equal(effectOf(spec), "", keys);
      assert.match(warnings, /has no effect/, keys);
    }
    for (const keys of privileged) assert.throws(() => load(keys, true), { code: "invalid" }, keys);
  });

  it("publish no ports on the host network, and never expose a port that is restricted to an address", () => {
    const { spec, warnings, reasons } = load("network_mode: host, ports: ['80:80']", true);
    assert.deepEqual(spec.EndpointSpec, {});
    assert.equal(reasons, "no-effect");
    assertMentions(warnings, "services.web.ports", "network_mode: host");
    assert.throws(
      () => load("network_mode: host, ports: ['127.0.0.1:80:80']", true),
      errorWith({ reason: "conflicting-options", field: "services.web.ports" }),
    );
  });
});
