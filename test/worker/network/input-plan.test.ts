import assert from "node:assert/strict";
import { make } from "../../../proto/codec.ts";
import { PortProtocol, PublishMode, TaskState } from "../../../proto/generated.ts";
import { HostModePorts } from "../../../worker/agent/host-mode-ports.ts";
import { IPV4, IPV6 } from "../../../worker/network/kernel/family.ts";
import {
  clientDevices,
  planFilters,
  planInputTable,
} from "../../../worker/network/kernel/firewall/input-plan.ts";

const inHostMode = (publishedPort: number, fields: object = {}) =>
  make("PortConfig", { publishMode: PublishMode.HOST, publishedPort, ...fields });

describe("the way of published ports through the input chains", () => {
  it("takes only the ports and addresses that containers have in host mode", () => {
    const ports = [
      inHostMode(80),
      inHostMode(0),
      inHostMode(53, { protocol: PortProtocol.UDP, hostAddresses: ["10.0.0.1", "fd00::1"] }),
      inHostMode(99, { protocol: PortProtocol.SCTP }),
      make("PortConfig", { publishedPort: 8_080 }),
    ];
    const [ipv4, ipv6] = [IPV4, IPV6].map((family) =>
      planInputTable(family, ports, () => ({})).flatMap(
        (command) => /^add element \S+ \S+ (.*)/.exec(command)?.[1] ?? [],
      ),
    );
    assert.deepEqual(ipv4, [
      "ports { 6 . 80 }",
      "ports-at { 10.0.0.1 . 17 . 53 }",
      "ports { 132 . 99 }",
    ]);
    assert.equal(ipv6?.[1], "ports-at { fd00::1 . 17 . 53 }");
  });

  it("keeps the ports of an earlier run until the tasks are known", () => {
    const deletes = (ports: [] | undefined): boolean =>
      planInputTable(IPV4, ports, () => ({})).some((one) => /^(delete|flush set)/.test(one));
    assert.deepEqual([deletes(undefined), deletes([])], [false, true]);
  });

  it("has a filter for each interface of clients, and none for a deleted one", () => {
    const names = ["lo", "eth0", "wg0", "docker0", "skep0"].map((ifname) => ({ ifname }));
    const devices = clientDevices([...names, { ifname: "veth1", master: "docker0" }]);
    const listing = [
      "filter protocol all u32 chain 0 fh 800: ht divisor 1 ",
      "filter protocol all u32 chain 0 fh 800::800 order 2048\n  input dev eth0\n",
      "filter protocol all u32 chain 0 fh 800::801 order 2049\n",
    ].join("\n");
    const [deleted, added, ...rest] = planFilters(listing, devices);
    assert.match(deleted ?? "", /^filter delete .* handle 800::801 /);
    assert.match(added ?? "", /^filter add .* indev wg0 .* redirect dev wg0$/);
    assert.deepEqual(rest, []);
  });

  it("follows a container's ports from its start to its end, including those that the engine chooses", () => {
    const ports = new HostModePorts();
    const endpoint = make("Endpoint", { ports: [inHostMode(80), inHostMode(0)] });
    const task = make("Task", { id: "a", endpoint });
    const after = (state: TaskState, ...bound: number[]) => [
      ports.note(task, { state, ports: bound.map((port) => inHostMode(port)) }),
      ports.all.map(({ publishedPort }) => publishedPort).join(),
    ];
    assert.deepEqual(after(TaskState.READY), [false, ""]);
    assert.deepEqual(after(TaskState.STARTING), [true, "80,0"]);
    assert.deepEqual(after(TaskState.STARTING, 32_768), [true, "80,0,32768"]);
    assert.deepEqual(after(TaskState.RUNNING, 32_768), [false, "80,0,32768"]);
    assert.deepEqual(after(TaskState.FAILED), [true, ""]);
  });
});
