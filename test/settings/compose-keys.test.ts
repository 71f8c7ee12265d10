/** No key of the Compose specification that takes rights away is skipped. The forms cover all keys (compose-parity.long.test.ts). */
import assert from "node:assert/strict";
import { parse } from "yaml";
import { ProblemsError } from "../../compose/problems.ts";
import { loadText } from "../compose/load-text.ts";
import { OBJECT_FORMS, SERVICE_FORMS } from "../compose/parity/forms.ts";

/**
 * The keys that can take rights away, each with such values. `[keys, effect]` must put that text into the deployment, without its
 * quotes; `[keys, REFUSED]` must be an error in that key. Both hold with every command, with and without `--allow-privileged`.
 */
const REFUSED = Symbol("refused");
type Trial = readonly [keys: string, outcome: string | typeof REFUSED];

const limits = (text: string): string => `deploy: { resources: { limits: { ${text} } } }`;
const refused = (...all: readonly string[]): readonly Trial[] => all.map((keys) => [keys, REFUSED]);

const OF_SERVICES: readonly Trial[] = [
  ["build: { context: ., network: none }", "--network=none"],
  ["cap_drop: [ALL]", "CapabilityDrop:[ALL]"],
  ["configs: [{ source: c, uid: '7', gid: '8', mode: 0400 }]", "UID:7,GID:8,Mode:256"],
  ["cpu_quota: 50000", "NanoCPUs:500000000"],
  ["cpu_period: 200000, cpu_quota: 50000", "NanoCPUs:250000000"],
  ["cpus: 1", "NanoCPUs:1000000000"],
  [limits("cpus: 1, memory: 8m, pids: 7"), "NanoCPUs:1000000000,MemoryBytes:8388608,Pids:7"],
  ["deploy: { placement: { constraints: [node.role==worker] } }", "node.role==worker"],
  ["dns: 10.0.0.7", "Nameservers:[10.0.0.7]"],
  ["extra_hosts: ['a:0.0.0.0']", "0.0.0.0 a"],
  ["isolation: hyperv", "Isolation:hyperv"],
  ["logging: { driver: none }", "LogDriver:{Name:none"],
  ["mem_limit: 8m", "MemoryBytes:8388608"],
  ["mem_swappiness: 0", "MemorySwappiness:0"],
  ["memswap_limit: 8m, mem_limit: 8m", "SwapBytes:0"],
  ["network_mode: none", "Networks:[{Target:none}]"],
  ["network_mode: none, networks: []", "Networks:[{Target:none}]"],
  ["networks: [none]", "Networks:[{Target:none}]"],
  ["oom_score_adj: 500", "OomScoreAdj:500"],
  ["pids_limit: 7", "Pids:7"],
  ["ports: ['127.0.0.1:80:80']", "127.0.0.1"],
  ["ports: [{ target: 80, published: 80, host_ip: 127.0.0.1 }]", "127.0.0.1"],
  ["post_start: [{ command: a, user: nobody }]", "nobody"],
  ["pre_start: [{ command: a, user: nobody }]", "nobody"],
  ["pre_stop: [{ command: a, user: nobody }]", "nobody"],
  ["read_only: true", "ReadOnly:true"],
  ["secrets: [{ source: s, uid: '7', gid: '8', mode: 0400 }]", "UID:7,GID:8,Mode:256"],
  ["security_opt: [no-new-privileges]", "NoNewPrivileges:true"],
  ["shm_size: 1m", "SizeBytes:1048576"],
  ["sysctls: [net.ipv4.ip_forward=0]", "net.ipv4.ip_forward:0"],
  ["tmpfs: '/t:ro,size=1m,mode=700'", "ReadOnly:true,TmpfsOptions:{SizeBytes:1048576,Mode:448}"],
  ["ulimits: { nproc: 7 }", "Name:nproc,Soft:7,Hard:7"],
  ["user: nobody", "User:nobody"],
  ["volumes: ['/a:/a:ro']", "Target:/a,ReadOnly:true"],
  ["volumes: [{ source: v, target: /a, volume: { subpath: b } }]", "Subpath:b"],
  [
    "volumes: [{ type: bind, source: /a, target: /a, bind: { recursive: readonly } }]",
    "ReadOnlyForceRecursive:true",
  ],
  ...refused(
    "blkio_config: { device_write_bps: [{ path: /dev/a, rate: 1 }] }",
    "build: { context: ., isolation: hyperv }",
    "build: { context: ., ulimits: { nproc: 7 } }",
    "cgroup: private",
    "cgroup_parent: limited",
    "cpu_count: 1",
    "cpu_percent: 50",
    "cpu_quota: 50000, cpus: 1",
    "cpus: many",
    "cpuset: '0'",
    "ipc: none",
    "mem_limit: 512",
    `mem_limit: 8m, ${limits("memory: 9m")}`,
    "memswap_limit: 1g",
    "network_mode: 'container:vpn'",
    "network_mode: none, networks: [default]",
    "network_mode: bridge, networks: [default]",
    "pid: private",
    "pids_limit: few",
    `pids_limit: 7, ${limits("pids: 0")}`,
    "pre_start: [{ command: a, read_only: true }]",
    "privileged: false, deploy: { labels: { skep.privileged: 'true' } }",
    "privileged: maybe",
    "runtime: runsc",
    "security_opt: [apparmor=own]",
    "security_opt: [no-new-privilege]",
    "security_opt: [seccomp=missing.json]",
    "storage_opt: { size: 1G }",
    "tmpfs: '/t:noexec,bind'",
    "tmpfs: '/a:ro', volumes: ['/a:/a']",
    "userns_mode: auto",
    "uts: private",
    "volumes: ['/a:/a:noexec']",
    "volumes: ['/a:/a:readonly']",
    "volumes: [{ type: bind, source: /a, target: /a, bind: { recursive: ro } }]",
  ),
];

const bridge = (option: string): string => `driver_opts: { com.docker.network.bridge.${option} }`;

const OF_NETWORKS: readonly Trial[] = [
  ["internal: true", "Internal:true"],
  ["driver_opts: { encrypted: '' }", "Options:{encrypted:}"],
  ...refused(
    "enable_ipv4: false",
    bridge("enable_icc: 'false'"),
    `${bridge("enable_ip_masquerade: 'false'")}, driver: bridge`,
    `${bridge("host_binding_ipv4: 127.0.0.1")}, driver: bridge`,
    `${bridge("gateway_mode_ipv4: isolated")}, driver: overlay`,
  ),
];

const OF_VOLUMES: readonly Trial[] = [["driver_opts: { o: 'ro,noexec' }", "o:ro,noexec"]];

/** The other keys. They give rights or resources, or concern neither. */
const OTHERS = {
  services: `annotations attach cap_add command container_name cpu_rt_period cpu_rt_runtime cpu_shares credential_spec depends_on develop
    device_cgroup_rules devices dns_opt dns_search domainname entrypoint env_file environment expose extends external_links gpus
    group_add healthcheck hostname image init label_file labels links mac_address mem_reservation models oom_kill_disable platform
    profiles provider pull_policy pull_refresh_after restart scale stdin_open stop_grace_period stop_signal tty use_api_socket
    volumes_from working_dir`,
  networks: "attachable driver enable_ipv6 external ipam labels name",
  volumes: "driver external labels name",
  secrets: "driver driver_opts environment external file labels name template_driver",
  configs: "content environment external file labels name template_driver",
};

const COMMANDS = [{}, { allowPrivileged: true }, { isCompose: true, allowPrivileged: true }];

const fileWith = (service: string, network = "", volume = ""): string => `
services: { web: { image: x, ${service} } }
networks: { default: { ${network} }, none: { external: true } }
volumes: { v: { ${volume} } }
secrets: { s: { external: true } }
configs: { c: { external: true } }`;

const KINDS = {
  services: [OF_SERVICES, (keys: string) => fileWith(keys)],
  networks: [OF_NETWORKS, (keys: string) => fileWith("", keys)],
  volumes: [OF_VOLUMES, (keys: string) => fileWith("volumes: ['v:/v']", "", keys)],
} as const;

const keyOf = (keys: string): string => keys.slice(0, keys.indexOf(":"));

describe("settings: Compose keys that take rights away", () => {
  for (const [kind, others] of Object.entries(OTHERS))
    it(`are told from the others, for every key of ${kind}`, () => {
      const all =
        kind === "services"
          ? SERVICE_FORMS.map(({ key }) => key)
          : OBJECT_FORMS.filter(({ key }) => key === kind).flatMap(({ text }) =>
              Object.keys(parse(text) ?? {}),
            );
      const [trials = []] = Object.entries(KINDS).find(([name]) => name === kind)?.[1] ?? [];
      const classified = [...new Set(trials.map(([keys]) => keyOf(keys))), ...others.split(/\s+/)];
      assert.deepEqual(classified.toSorted(), [...new Set(all)].toSorted());
    });

  for (const [kind, [trials, fileOf]] of Object.entries(KINDS))
    for (const [keys, outcome] of trials)
      it(`${outcome === REFUSED ? "refuse" : "honour"} ${keys} in ${kind}`, () => {
        for (const command of COMMANDS) {
          const load = () => loadText(fileOf(keys), { ...command, build: true });
          if (outcome === REFUSED) {
            assert.throws(load, (error: unknown) => {
              assert(error instanceof ProblemsError, String(error));
              return error.problems.some(({ field }) => field?.split(".")[2] === keyOf(keys));
            });
            continue;
          }
          const { services, networks, builds, warnings } = load();
          const text = JSON.stringify([services, networks, builds]).replaceAll('"', "");
          assert.ok(text.includes(outcome), text);
          assert.deepEqual(warnings, []);
        }
      });

  it("leave a service without a network no ports, not even one on an address", () => {
    const { services } = loadText(fileWith("network_mode: none, ports: ['127.0.0.1:80:80', 81]"));
    assert.deepEqual(services, loadText(fileWith("network_mode: none")).services);
  });

  it("refuse ports in Compose mode that would give an internal service a way out", () => {
    for (const keys of ["ports: ['80:80']", "ports: ['80:80'], network_mode: ''"]) {
      const text = fileWith(keys, "internal: true");
      assert.throws(
        () => loadText(text, { isCompose: true }),
        /ports: all networks .* are internal/,
      );
    }
  });
});
