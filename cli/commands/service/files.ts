import { text } from "node:stream/consumers";
import { callTo } from "../../../client/api.ts";
import { operate, operation } from "../../../client/calls/operation.ts";
import type { SetFile } from "../../../contract/api/data-types.ts";
import { listedPath } from "../../../lib/byte-paths.ts";
import { invalid } from "../../../lib/errors.ts";
import { writeCopy } from "../../../lib/proved-file.ts";
import { write } from "../../../lib/stream-write.ts";
import { formatBytes } from "../../../lib/units.ts";
import { apiOf, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { dataWorkOf } from "../../data/data-work.ts";
import { addFormatFlags } from "../../flags/list.ts";
import { boolFlag, textFlag } from "../../flags/option.ts";
import { OBJECT, renderListing, type Listing, type ListOptions } from "../../render/listing.ts";
import { printable } from "../../render/printable.ts";
import { chosenSet, setFlags, type SetFlags } from "./backup.ts";

interface FilesFlags extends SetFlags, ListOptions {
  readonly force?: boolean;
  readonly overwrite?: boolean;
  readonly restore?: boolean;
  readonly skipExisting?: boolean;
  readonly tar?: string;
}

const LISTING: Listing<SetFile> = {
  table: "{{.Type}}\t{{.Size}}\t{{.ModifiedAt}}\t{{.Path}}",
  headers: { Type: "TYPE", Size: "SIZE", ModifiedAt: "MODIFIED", Path: "PATH", Set: "SET" },
  quiet: "{{.Path}}",
  wide: { SET: (file) => file.Set },
};

function mustFit(path: string | undefined, flags: FilesFlags, { out }: Context): void {
  const { restore, tar, overwrite, skipExisting, format, output } = flags;
  if (restore && tar !== undefined) throw invalid("give either --restore or --tar");
  if (overwrite && skipExisting) throw invalid("give either --overwrite or --skip-existing");
  if ((overwrite || skipExisting) && !restore)
    throw invalid("--overwrite and --skip-existing need --restore");
  if (flags.force && tar === undefined) throw invalid("--force needs --tar");
  if (!restore && tar === undefined) return;
  if (!path) throw invalid("name the file or folder, as the container sees it");
  if (format !== undefined || output !== undefined)
    throw invalid("--format and --output are only for the list");
  if (tar === "-" && out.isTTY)
    throw invalid("standard output is a terminal: redirect it, or name a file");
}

function tableOf(lines: string, options: ListOptions): string {
  const files = lines.split("\n").flatMap((line) => (line ? [JSON.parse(line) as SetFile] : []));
  const sorted = files.toSorted((a, b) => (a.Path < b.Path ? -1 : 1));
  const rows = sorted.map((file) => ({
    [OBJECT]: file,
    Type: file.Type,
    Size: file.Size === undefined ? "-" : formatBytes(file.Size),
    ModifiedAt: file.ModifiedAt?.replace(/\.\d+Z$/, "Z") ?? "-",
    Path: options.quiet ? printable(file.Path) : listedPath(file.Path),
    Set: file.Set,
  }));
  return renderListing(LISTING, rows, options);
}

export function addServiceFiles(command: SwarmCommand, context: Context): void {
  command
    .argument("SERVICE", "or SERVICE.SLOT for one of several replicas")
    .argument("[PATH]", "a file or folder, as the container sees it")
    .addOptions(
      ...setFlags(),
      boolFlag("force", "Replace the archive of --tar if it exists"),
      boolFlag("overwrite", "Restore files that differ too, and keep the present ones beside them"),
      boolFlag("restore", "Put PATH back into the volume, while the service runs"),
      boolFlag("skip-existing", "Restore only the files that are missing"),
      textFlag("tar", "Write PATH to a new tar archive, or - for standard output", "file"),
    );
  addFormatFlags(command, "Only display paths, and no progress").action(
    async (name: string, path: string | undefined, flags: FilesFlags) => {
      const { signal, clock, out } = context;
      const { tar } = flags;
      mustFit(path, flags, context);
      const { id, body: set } = await chosenSet(name, flags, context);
      const asked = { ...set, Path: path };
      let result = "";
      {
        using work = dataWorkOf(await apiOf(command, context), context, flags);
        if (flags.restore) {
          const body = { ...asked, Overwrite: flags.overwrite, SkipExisting: flags.skipExisting };
          return await operate(work, "POST /skep/v1/services/:id/restore-files", { id, body });
        }
        const body = { ...asked, Archive: tar !== undefined };
        const content = operation(
          work,
          callTo("POST /skep/v1/services/:id/read-files", { id, body }),
        );
        if (tar === undefined) result = tableOf(await text(content), flags);
        else if (tar === "-") {
          out.requireReader?.();
          for await (const chunk of content) await write(context.terminal.output, chunk, signal);
        } else {
          const modules = { clock, random: await context.random() };
          const size = await writeCopy(
            { path: tar, replace: flags.force === true, signal },
            content,
            modules,
          );
          result = `Saved ${path} in the archive ${tar} (${formatBytes(size)}).\n`;
        }
      }
      out.write(result);
    },
  );
}
