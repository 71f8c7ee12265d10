import { spawn } from "node:child_process";
import { once } from "node:events";
import { resolve } from "node:path";
import { text } from "node:stream/consumers";

/** Reads every frame that arrives on an interface of the namespace, until standard input ends. */
const SCRIPT = `
import select, socket, sys
frames = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.ntohs(3))
frames.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 24)
print("ready", flush=True)
while True:
    ready, _, _ = select.select([frames, sys.stdin], [], [])
    if frames in ready:
        print(frames.recv(65535).hex())
    elif sys.stdin in ready:
        break
`;

/**
 * The frames on a network while `act` runs, as a namespace with an interface on it sees them.
 * @param namespace its name, or a file that refers to it
 */
export async function capture(
  namespace: string,
  act: () => Promise<unknown>,
): Promise<readonly Buffer[]> {
  const program = ["python3", "-c", SCRIPT];
  const child = spawn("nsenter", [`--net=${resolve("/run/netns", namespace)}`, ...program], {
    stdio: ["pipe", "pipe", "inherit"],
  });
  const [ready] = await once(child.stdout, "data");
  const printed = text(child.stdout);
  try {
    await act();
  } finally {
    child.stdin.end();
  }
  const lines = `${ready}${await printed}`.split("\n").slice(1, -1);
  return lines.map((line) => Buffer.from(line, "hex"));
}
