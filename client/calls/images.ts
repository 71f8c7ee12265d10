import type { EngineImage } from "../../contract/api/data-types.ts";
import { withDefaultTag } from "../../contract/api/image.ts";
import { operate, type DataWork, type Uploads } from "./operation.ts";

export interface ImagePush {
  readonly name: string;
  /** @default every node that can run it */
  readonly nodes?: readonly string[] | undefined;
  /** Whether one node is enough, from which the others fetch it when they need it. */
  readonly toOneNode?: boolean;
  /** The image on the user's machine. @default a node has it */
  readonly upload?:
    | { readonly image: EngineImage; readonly archive: NonNullable<Uploads["image"]> }
    | undefined;
}

/** Copies an image to nodes. Returns the reference that pins a service to it. */
export async function pushImage(
  work: DataWork,
  { name, nodes, toOneNode, upload }: ImagePush,
): Promise<string> {
  let id = "";
  const onProgress: DataWork["onProgress"] = (progress) => {
    if (progress.Step === "pushed") id = progress.Subject;
    else work.onProgress(progress);
  };
  const body = { Name: name, Nodes: nodes, ToOneNode: toOneNode, Upload: upload?.image };
  await operate(
    { ...work, onProgress },
    "POST /skep/v1/images/push",
    { body },
    { image: upload?.archive },
  );
  return `${withDefaultTag(name.replace(/@.*/, ""))}@${id}`;
}
