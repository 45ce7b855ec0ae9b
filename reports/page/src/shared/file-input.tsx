// A file picker and drop target. Files are only read into the page.

import type { ComponentChildren } from "preact";

import { problem, type Source } from "./backend";
import { t } from "./language";

/** The maximum size of a file, in MiB. `REQUEST_MIB_MAX` in `ui.rs` allows for it. */
const MIB_MAX = 64;

interface Props {
  onFiles: (files: Source[]) => void;
  children: ComponentChildren;
}

/** Returns the file, or all files under the directory, each named by its path. */
async function filesOf(entry: FileSystemEntry): Promise<File[]> {
  if (entry.isFile) {
    const file = await new Promise<File>((...ends) => (entry as FileSystemFileEntry).file(...ends));
    return [new File([file], entry.fullPath.slice(1))];
  }
  const reader = (entry as FileSystemDirectoryEntry).createReader();
  const files: File[] = [];
  for (;;) {
    const entries = await new Promise<FileSystemEntry[]>((...ends) => reader.readEntries(...ends));
    if (entries.length === 0) return files.sort((a, b) => a.name.localeCompare(b.name));
    const visible = entries.filter((child) => child.isFile || !child.name.startsWith("."));
    for (const inner of visible) files.push(...(await filesOf(inner)));
  }
}

/** Collects the dropped files. Browsers expose them only while the drop event is being handled. */
async function dropped({ items }: DataTransfer): Promise<File[]> {
  const all = [...items].map((item) => {
    const entry = item.webkitGetAsEntry();
    return entry?.isDirectory ? filesOf(entry) : (item.getAsFile() ?? []);
  });
  return (await Promise.all(all)).flat();
}

export function FileInput({ onFiles, children }: Props) {
  const take = async (files: File[]) => {
    const large = files.find((file) => file.size > MIB_MAX << 20);
    problem.value = large ? t("site-file-too-large", { file: large.name, max: MIB_MAX }) : "";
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
