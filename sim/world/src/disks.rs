//! The disks of one node: a root disk, and any others that are mounted at a directory. Each has its
//! own page cache, journal, free space and faults, and stores its files under their full paths.

use bytes::Bytes;
use machine::{DiskContents, Ticket, path_below};

use crate::disk::SimDisk;
use crate::event_queue::{Cause, Queue};
use crate::fault::DiskFault;

pub(crate) struct Disks {
    pub(crate) root: SimDisk,
    /// The disks with numbers from 1, each with its mount point.
    mounted: Vec<(String, SimDisk)>,
}

impl Disks {
    pub(crate) fn new(root: SimDisk) -> Self {
        Self { root, mounted: Vec::new() }
    }

    /// See [`crate::World::mount_disk`].
    pub(crate) fn mount(&mut self, seed: u64, node_name: &str, directory: &str) {
        if self.is_dir(directory) {
            return;
        }
        let number = self.mounted.len() as u32 + 1;
        let disk = self.root.sibling(seed, &format!("{node_name}:{directory}"), number);
        self.mounted.push((directory.to_owned(), disk));
        self.create_mount_points();
    }

    fn create_mount_points(&mut self) {
        for directory in Vec::from_iter(self.mounted.iter().map(|(path, _)| path.clone())) {
            self.all_mut().for_each(|disk| disk.create_mount_point(&directory));
        }
    }

    /// The number of the disk that holds `path`.
    #[inline(always)]
    pub(crate) fn number_at(&self, path: &str) -> u32 {
        if self.mounted.is_empty() { 0 } else { self.innermost_mount(path) }
    }

    #[cold]
    fn innermost_mount(&self, path: &str) -> u32 {
        let mounts = (1..).zip(self.mounted.iter().map(|(directory, _)| directory));
        let above = mounts.filter(|(_, directory)| path_below(path, directory).is_some());
        above.max_by_key(|(_, directory)| directory.len()).map_or(0, |(number, _)| number)
    }

    #[inline(always)]
    pub(crate) fn at(&self, path: &str) -> &SimDisk {
        match self.number_at(path) {
            0 => &self.root,
            number => &self.mounted[number as usize - 1].1,
        }
    }

    #[inline(always)]
    pub(crate) fn at_mut(&mut self, path: &str) -> &mut SimDisk {
        self.numbered(self.number_at(path))
    }

    #[inline(always)]
    pub(crate) fn numbered(&mut self, number: u32) -> &mut SimDisk {
        match number {
            0 => &mut self.root,
            _ => &mut self.mounted[number as usize - 1].1,
        }
    }

    #[inline]
    pub(crate) fn all(&self) -> impl Iterator<Item = &SimDisk> {
        std::iter::once(&self.root).chain(self.mounted.iter().map(|(_, disk)| disk))
    }

    pub(crate) fn all_mut(&mut self) -> impl Iterator<Item = &mut SimDisk> {
        std::iter::once(&mut self.root).chain(self.mounted.iter_mut().map(|(_, disk)| disk))
    }

    /// Like [`SimDisk::apply`], for all disks. Bit rot still flips only one bit.
    pub(crate) fn apply(&mut self, fault: &DiskFault, queue: &mut Queue) -> Vec<(Ticket, Cause)> {
        if matches!(fault, DiskFault::BitRot { .. }) && !self.mounted.is_empty() {
            let matching = (0..).zip(self.all()).filter(|(_, disk)| disk.would_change(fault));
            let numbers: Vec<u32> = matching.map(|(number, _)| number).collect();
            let number = self.root.damage_rng.choose(&numbers).copied().unwrap_or(0);
            return self.numbered(number).apply(fault, queue);
        }
        self.all_mut().flat_map(|disk| disk.apply(fault, queue)).collect()
    }

    /// Empties the disk that holds `directory`, or all disks.
    pub(crate) fn wipe(&mut self, directory: Option<&str>) {
        match directory {
            Some(directory) => self.at_mut(directory).wipe(),
            None => self.all_mut().for_each(SimDisk::wipe),
        }
        self.create_mount_points();
    }
}

impl DiskContents for Disks {
    fn file_len(&self, path: &str) -> Option<u64> {
        self.at(path).len(path).ok()
    }

    fn bytes(&self, path: &str, offset: u64, length: usize) -> Option<Bytes> {
        self.at(path).read(path, offset, length).ok()
    }

    fn is_dir(&self, path: &str) -> bool {
        self.at(path).is_dir(path)
    }

    fn entries(&self, path: &str) -> Vec<String> {
        self.at(path).list(path).unwrap_or_default()
    }
}
