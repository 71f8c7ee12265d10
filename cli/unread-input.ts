import { fstatSync } from "node:fs";
import { spawn } from "../lib/spawn.ts";

/** Asks Linux how many bytes a pipe holds (FIONREAD), which Node.js cannot do. Exits with 0 if there are any. */
const PEEK = 'ioctl(STDIN, 0x541B, $n = pack("i", 0)) or exit 2; exit !unpack("i", $n)';
const PEEK_MS = 2_000;

/** Whether `fd` is a file or a pipe with data. Nothing is read, because the data may be meant for the next command. */
export async function hasUnreadInput(fd: number): Promise<boolean> {
  const stat = fstatSync(fd);
  if (stat.isFile()) return stat.size > 0;
  if (!stat.isFIFO() && !stat.isSocket()) return false;
  if (process.platform !== "linux") return stat.size > 0;
  const child = spawn("perl", ["-e", PEEK], {
    stdio: [fd, "ignore", "ignore"],
    timeout: PEEK_MS,
  });
  const status = await new Promise<number | null>((resolve) => {
    child.once("exit", resolve).once("error", () => resolve(null));
  });
  // If the check fails, assume that a pipe has data: a needless warning does less harm than a command, such as a
  // database import, that silently gets no input.
  return status === 0 || (status !== 1 && stat.isFIFO());
}
