import assert from "node:assert/strict";
import { make } from "../../../../proto/codec.ts";
import { entryPorts, servesTraffic } from "../../../../worker/runtime/docker/serves-traffic.ts";
import { parseSockets } from "../../../../worker/runtime/listened-ports.ts";

const LOCAL = "0100007F";
const OWN = "0200000A";
const OTHER = "0300000A";
const hex = (port: number) => port.toString(16).padStart(4, "0");
const listens = (port: number) => `0: 00000000:${hex(port)} 00000000:0000 0A`;
const accepted = (port: number) => `0: ${OWN}:${hex(port)} ${OTHER}:C350 01`;
const dialled = (port: number, to: string, from = OWN) => `0: ${from}:C351 ${to}:${hex(port)} 01`;

function serves(sidecar: string[], main: string[], ...entries: number[]): boolean {
  const sockets = (rows: string[]) => parseSockets(rows.join("\n"), "tcp");
  return servesTraffic(sockets(sidecar), sockets(main), entries);
}

describe("a sidecar", () => {
  it("serves the main container's traffic if it listens at a port of the service", () => {
    assert.equal(serves([listens(80)], [listens(8000)], 80), true);
    assert.equal(serves([listens(80)], [dialled(80, LOCAL)], 80), true);
  });

  it("serves it if it has a client outside the task, or a connection to the main container", () => {
    assert.equal(serves([listens(80), accepted(80)], []), true);
    assert.equal(serves([dialled(80, LOCAL, LOCAL)], [listens(80)], 80), true);
    assert.equal(serves([dialled(80, OWN)], [listens(80)], 80), true);
  });

  it("does not serve it by listening on all addresses, or by connecting to other machines", () => {
    assert.equal(serves([listens(5432)], []), false);
    assert.equal(serves([listens(5432), dialled(5432, OTHER)], [listens(80)]), false);
    assert.equal(serves([dialled(80, OTHER)], [listens(80)], 80), false);
  });

  it("does not serve it because its metrics are fetched", () => {
    const proxy = [listens(5432), listens(9090), accepted(9090)];
    assert.equal(serves(proxy, [listens(80)], 80), false);
    assert.equal(serves(proxy, [dialled(5432, LOCAL, LOCAL)]), false);
  });

  it("is judged by the probed ports only if none is published", () => {
    const spec = make("TaskSpec", { readiness: make("Probe", { target: "tcp:5432" }) });
    const endpoint = make("Endpoint", { ports: [make("PortConfig", { targetPort: 80 })] });
    assert.deepEqual(entryPorts(make("Task", { spec })), [5432]);
    assert.deepEqual(entryPorts(make("Task", { spec, endpoint })), [80]);
  });
});
