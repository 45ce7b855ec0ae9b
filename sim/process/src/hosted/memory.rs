//! Access to the memory of a suspended process.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;

use nix::errno::Errno;
use nix::libc::PATH_MAX;

pub struct Memory(File);

/// A buffer in the process.
#[derive(Clone, Copy)]
pub struct Buffer {
    pub address: i64,
    pub length: usize,
}

impl Memory {
    pub fn open(pid: u32) -> io::Result<Self> {
        File::options().read(true).write(true).open(format!("/proc/{pid}/mem")).map(Self)
    }

    pub fn read(&self, address: i64, length: usize) -> Result<Vec<u8>, Errno> {
        let mut bytes = vec![0; length];
        self.0.read_exact_at(&mut bytes, address as u64).map_err(|_| Errno::EFAULT)?;
        Ok(bytes)
    }

    pub fn read_array<const N: usize>(&self, address: i64) -> Result<[u8; N], Errno> {
        let mut bytes = [0; N];
        self.0.read_exact_at(&mut bytes, address as u64).map_err(|_| Errno::EFAULT)?;
        Ok(bytes)
    }

    pub fn read_word(&self, address: i64) -> Result<i64, Errno> {
        self.read_array(address).map(i64::from_ne_bytes)
    }

    pub fn read_string(&self, address: i64) -> Result<String, Errno> {
        let mut bytes = [0; PATH_MAX as usize];
        let length = self.0.read_at(&mut bytes, address as u64).map_err(|_| Errno::EFAULT)?;
        let end = bytes[..length].iter().position(|byte| *byte == 0).ok_or(Errno::ENAMETOOLONG)?;
        Ok(String::from_utf8_lossy(&bytes[..end]).into_owned())
    }

    /// Reads an array of `struct iovec`.
    pub fn read_buffers(&self, address: i64, count: i32) -> Result<Vec<Buffer>, Errno> {
        let bytes = self.read(address, 16 * usize::try_from(count).map_err(|_| Errno::EINVAL)?)?;
        let buffer = |[address, length]: &[[u8; 8]; 2]| Buffer {
            address: i64::from_ne_bytes(*address),
            length: usize::from_ne_bytes(*length),
        };
        Ok(bytes.as_chunks().0.as_chunks().0.iter().map(buffer).collect())
    }

    /// Does nothing for a null pointer, which a program passes when it does not want a result.
    pub fn write(&self, address: i64, bytes: &[u8]) -> Result<(), Errno> {
        if address == 0 {
            return Ok(());
        }
        self.0.write_all_at(bytes, address as u64).map_err(|_| Errno::EFAULT)
    }

    pub fn write_words<const N: usize>(&self, address: i64, words: [i64; N]) -> Result<(), Errno> {
        self.write(address, words.map(i64::to_ne_bytes).as_flattened())
    }
}
