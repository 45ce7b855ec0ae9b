// Files of the reader, chosen or dropped. They are only read into the page.

import type { ComponentChildren } from "preact";

import { problem, type Source } from "./backend";
import { t } from "./language";

/** As for the command. */
const BYTES_MAX = 64 << 20;

interface Props {
  onFiles: (files: Source[]) => void;
  children: ComponentChildren;
}

/** The file, or those of the folder, with their paths as names. */
async function filesOf(entry: FileSystemEntry): Promise<File[]> {
  if (entry.isFile) {
    const file = await new Promise<File>((...ends) => (entry as FileSystemFileEntry).file(...ends));
    return [new File([file], entry.fullPath.slice(1))];
  }
  const reader = (entry as FileSystemDirectoryEntry).createReader();
  const files: File[] = [];
  for (;;) {
    const entries = await new Promise<FileSystemEntry[]>((...ends) => reader.readEntries(...ends));
    if (entries.length === 0) return files.sort((one, other) => one.name.localeCompare(other.name));
    const visible = entries.filter((one) => one.isFile || !one.name.startsWith("."));
    for (const inner of visible) files.push(...(await filesOf(inner)));
  }
}

/** A browser only tells what was dropped while the event lasts. */
async function dropped({ items }: DataTransfer): Promise<File[]> {
  const all = [...items].map((item) => {
    const entry = item.webkitGetAsEntry();
    return entry?.isDirectory ? filesOf(entry) : (item.getAsFile() ?? []);
  });
  return (await Promise.all(all)).flat();
}

export function FileInput({ onFiles, children }: Props) {
  const take = async (files: File[]) => {
    const large = files.find((file) => file.size > BYTES_MAX);
    problem.value = large ? t("site-file-too-large", { file: large.name }) : "";
    const read = async (file: File) => ({ name: file.name, text: await file.text() });
    if (!large && files.length > 0) onFiles(await Promise.all(files.map(read)));
  };
  return (
    <label
      class="drop"
      onDragOver={(event) => event.preventDefault()}
      onDrop={(event) => {
        event.preventDefault();
        dropped(event.dataTransfer!).then(take);
      }}
    >
      {children}
      <input
        type="file"
        multiple
        onChange={async ({ currentTarget }) => {
          await take([...currentTarget.files!]);
          currentTarget.value = "";
        }}
      />
    </label>
  );
}
