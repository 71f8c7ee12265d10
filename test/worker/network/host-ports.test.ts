import assert from "node:assert/strict";
import fs from "node:fs";
import { tmpdir } from "node:os";
import { HostPorts } from "../../../worker/network/kernel/host-ports.ts";

describe("the ports of a host", () => {
  let proc: string;
  before(() => (proc = fs.mkdtempSync(`${tmpdir()}/skep-proc-`)));
  after(() => fs.rmSync(proc, { recursive: true }));

  function bind(table: string, port: number, state: string, address = "00000000"): void {
    const local = `${address}:${port.toString(16).toUpperCase().padStart(4, "0")}`;
    const rest = `00000000:00000000 00:00000000 00000000     0        0 ${port} 1 00000000 100 0`;
    fs.appendFileSync(`${proc}/net/${table}`, `   0: ${local} 00000000:0000 ${state} ${rest}\n`);
  }

  it("are those on which other programs wait for clients, without short-lived ones", async () => {
    for (const name of ["net", "fd"]) fs.mkdirSync(`${proc}/${name}`);
    fs.symlinkSync("socket:[8080]", `${proc}/fd/3`);
    bind("tcp", 8080, "0A");
    bind("tcp", 5000, "01");
    bind("tcp", 5432, "0A", "0100007F");
    bind("tcp", 40_000, "0A", "0100007F");
    bind("tcp6", 2222, "0A", "0".repeat(32));
    const ports = new HostPorts(proc);
    assert.deepEqual(await ports.read(), ["2222/tcp", "5432/tcp"]);
    bind("udp", 53, "07");
    bind("udp", 51_820, "07");
    assert.deepEqual(await ports.read(), ["53/udp", "2222/tcp", "5432/tcp"]);
    assert.deepEqual(await ports.read(), ["53/udp", "2222/tcp", "5432/tcp", "51820/udp"]);
  });
});
