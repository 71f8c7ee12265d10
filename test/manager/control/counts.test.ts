import assert from "node:assert/strict";
import { checkNetwork } from "../../../manager/control/validate/network.ts";
import { checkService } from "../../../manager/control/validate/service.ts";
import { make, type Fields } from "../../../proto/codec.ts";
import type { ContainerSpec, ServiceSpec } from "../../../proto/generated.ts";

const many = <T>(length: number, item: (index: number) => T): T[] =>
  Array.from({ length }, (_, index) => item(index));

function specOf(container: Fields<ContainerSpec>, rest: Fields<ServiceSpec> = {}): ServiceSpec {
  const task = make("TaskSpec", {
    runtime: "container",
    container: make("ContainerSpec", { image: "x", ...container }),
  });
  return make("ServiceSpec", { annotations: { name: "web", labels: {} }, task, ...rest });
}

const withMounts = (count: number): ServiceSpec =>
  specOf({ mounts: many(count, (i) => make("Mount", { target: `/${i}` })) });

const withPorts = (count: number): ServiceSpec =>
  specOf(
    {},
    {
      endpoint: make("EndpointSpec", {
        ports: many(count, (i) => make("PortConfig", { targetPort: i + 1 })),
      }),
    },
  );

describe("the limits of a spec", () => {
  it("reject one entry too many, and name the limit", () => {
    checkService(withMounts(1_000));
    assert.throws(() => checkService(withMounts(1_001)), /at most 1000 mounts, not 1001/);
    checkService(withPorts(10_240));
    assert.throws(() => checkService(withPorts(10_241)), /at most 10240 ports, not 10241/);
  });

  it("let a stored service exceed them, but not grow", () => {
    checkService(withMounts(1_100), withMounts(1_100));
    assert.throws(() => checkService(withMounts(1_101), withMounts(1_100)), /at most 1000 mounts/);
  });

  it("cover templates", () => {
    assert.throws(
      () => checkService(specOf({ hostname: "{{1}}".repeat(4_000) })),
      /at most 16384 characters in the templates/,
    );
    assert.throws(
      () => checkService(specOf({ env: many(2, () => "{{1}}".repeat(5_001)) })),
      /at most 10000 actions/,
    );
  });

  it("cover the subnets of a network", () => {
    const configs = many(257, (i) => make("IpamConfig", { subnet: `fd00:${i}::/64` }));
    const spec = make("NetworkSpec", {
      annotations: { name: "n", labels: {} },
      ipam: make("IpamOptions", { configs }),
    });
    assert.throws(() => checkNetwork(spec), /at most 256 subnets, not 257/);
  });
});
