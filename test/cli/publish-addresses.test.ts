import assert from "node:assert/strict";
import { parsePublish } from "../../cli/flags/port.ts";
import { formatPorts } from "../../client/views/ports.ts";
import { updateServiceSpec } from "../../cli/spec/update.ts";
import type { UpdateFlags } from "../../cli/spec/service-flags.ts";
import { JsonObject } from "../../api/json-object.ts";
import { readServiceSpec, serviceSpecJson } from "../../api/translate/service-spec.ts";
import { withPortLabels } from "../../contract/api/port-labels.ts";
import type { ServiceSpec } from "../../contract/api/service-types.ts";
import { errorWith } from "../assert-error.ts";

const publishing = (...flags: readonly string[]): ServiceSpec =>
  withPortLabels({
    TaskTemplate: { ContainerSpec: { Image: "web" } },
    EndpointSpec: { Ports: flags.flatMap(parsePublish) },
  });

/** The ports as the managers get them. */
const stored = (spec: object): readonly string[] =>
  (readServiceSpec(new JsonObject(spec), "").endpoint?.ports ?? []).map(
    ({ hostAddresses, publishedPort, targetPort }) =>
      `${hostAddresses.join("+") || "*"} ${publishedPort}:${targetPort}`,
  );

describe("the addresses of published ports", () => {
  const cases: readonly (readonly [string, readonly string[]])[] = [
    ["8080:80 81 :82", ["* 8080:80", "* 0:81", "* 0:82"]],
    ["127.0.0.1:8080:80 [::1]:8080:80 9090:80", ["127.0.0.1+::1 8080:80", "* 9090:80"]],
    ["eth1:80-81:90-91/udp", ["eth1 80:90", "eth1 81:91"]],
    ["10.1.0.0/16::80 [fd00::/8]:1:2", ["10.1.0.0/16 0:80", "fd00::/8 1:2"]],
    ["0.0.0.0:80:80", ["* 80:80"]],
    ["target=80,published=1,mode=host,host_ip=::1,host_ip=wg0", ["::1+wg0 1:80"]],
  ];
  for (const [flags, expected] of cases)
    it(`reach the managers for ${flags}, also after a client has read and written the spec`, () => {
      const spec = publishing(...flags.split(" "));
      assert.deepEqual(stored(spec), expected);
      const read = serviceSpecJson(readServiceSpec(new JsonObject(spec), ""));
      assert.deepEqual(stored(JSON.parse(JSON.stringify(read))), expected);
    });

  it("are refused where they are mistyped or ambiguous", () => {
    assert.throws(() => publishing("127.0.0.1:80"), /use \[ADDRESS:\]PUBLISHED:TARGET/);
    assert.throws(() => publishing("::1:80:80"), /in brackets/);
    assert.throws(() => publishing("1:80:80"), /use an IP address/);
    assert.throws(() => publishing("[fe80::1]:80:80"), /link-local/);
    assert.throws(() => publishing("lo::80", "80"), /published twice/);
  });

  it("are not ignored in a label without a port, or in the read-only field", () => {
    const spec = publishing("8080:80");
    assert.throws(
      () => stored({ ...spec, Labels: { "skep.publish.80/tcp": "lo" } }),
      errorWith({
        reason: "no-effect",
        field: "skep.publish.80/tcp",
        mentions: ["skep.publish.8080/tcp"],
      }),
    );
    const EndpointSpec = { Ports: parsePublish("lo:8080:80") };
    assert.throws(() => stored({ ...spec, EndpointSpec }), /read-only/);
  });

  it("survive an update, and are added and removed with their ports", () => {
    const lookups = { networksAdd: [], networksRm: [], secretsAdd: [], configsAdd: [] };
    const after = (flags: UpdateFlags): readonly string[] =>
      stored(updateServiceSpec(publishing("lo:1:80", "lo:2:81"), flags, lookups));
    assert.deepEqual(after({ force: true }), ["lo 1:80", "lo 2:81"]);
    assert.deepEqual(after({ publishRm: [parsePublish("80")] }), ["lo 2:81"]);
    const publishAdd = ["eth0:1:80", "eth1:1:80", "2:81"].map(parsePublish);
    assert.deepEqual(after({ publishAdd }), ["eth0+eth1 1:80", "* 2:81"]);
  });

  it("are listed with the ports", () => {
    const ports = ["[::1]:80-81:80-81", "82:82"].flatMap(parsePublish);
    assert.equal(formatPorts(ports), "[::1]:80-81->80-81/tcp, *:82->82/tcp");
  });
});
