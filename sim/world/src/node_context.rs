//! The simulated environment that a machine uses while it handles an input: its host and its disk.
//! Every call with a side effect is recorded as a step output and included in the fingerprint.

use std::sync::Arc;

use bytes::Bytes;
use machine::{
    Conn, Disk, DiskAccess, DiskContents, DiskError, Environment, Instant, JvmFault, ListenError,
    Rng, RngKey, Ticket, WallTime, WorkTime,
};

use crate::disk::SimDisk;
use crate::node::Node;
use crate::step::Output;
use crate::world_state::WorldState;

/// The environment of one node, for one input.
pub(crate) struct NodeContext<'a> {
    pub(crate) state: &'a mut WorldState,
    pub(crate) id: u32,
}

impl NodeContext<'_> {
    #[inline]
    fn node(&self) -> &Node {
        &self.state.nodes[self.id as usize]
    }

    fn node_mut(&mut self) -> &mut Node {
        &mut self.state.nodes[self.id as usize]
    }

    /// Adds an output to the fingerprint, and to the step if I/O recording is enabled.
    #[inline]
    fn record(&mut self, tag: u8, output: impl FnOnce() -> Output) {
        self.state.fingerprint.tag(tag);
        self.show(output);
    }

    #[inline]
    fn show(&mut self, output: impl FnOnce() -> Output) {
        if self.state.records_io {
            self.state.outputs.push(output());
        }
    }

    /// Records an output that refers to a connection.
    fn record_conn(&mut self, tag: u8, conn: Conn, output: impl FnOnce() -> Output) {
        self.record(tag, output);
        self.state.fingerprint.number(conn.0);
    }

    /// Records an output that refers to a path or an address.
    fn record_text(&mut self, tag: u8, text: &str, output: impl FnOnce(Arc<str>) -> Output) {
        self.record(tag, || output(text.into()));
        self.state.fingerprint.text(text);
    }
}

impl Environment for NodeContext<'_> {
    fn is_monitored(&self) -> bool {
        self.state.is_monitored
    }

    fn has_fault(&self, fault: JvmFault) -> bool {
        self.node().jvm_faults.is_on(fault)
    }

    fn note_injection(&mut self, fault: JvmFault) {
        self.node_mut().jvm_faults.note_injection(fault);
    }

    #[inline]
    fn now(&self) -> Instant {
        self.node().clock.now(self.state.queue.now())
    }

    fn wall_time(&self) -> WallTime {
        self.node().clock.wall_time(self.state.queue.now())
    }

    fn rng(&mut self, key: RngKey) -> &mut Rng {
        let seed = self.state.seed;
        self.node_mut().rng(seed, key)
    }

    fn crc32c(&mut self, bytes: &[u8]) -> u32 {
        self.state.fingerprint.crc32c(bytes)
    }

    fn work_time(&self) -> WorkTime {
        self.state.hardware.work_time
    }

    fn disk(&mut self) -> &mut dyn Disk {
        self
    }

    fn listen(&mut self, listener: &'static str, address: &str) -> Result<(), ListenError> {
        let host = self.node().host;
        self.state.tcp.network.listen(host, self.id, listener, address)?;
        self.record(33, || Output::Listening { listener, address: address.into() });
        self.state.fingerprint.text(listener);
        self.state.fingerprint.text(address);
        Ok(())
    }

    fn close_listener(&mut self, listener: &'static str) {
        let host = self.node().host;
        self.state.tcp.network.close_listener(host, self.id, Some(listener));
        self.record(34, || Output::ListenerClosed { listener });
        self.state.fingerprint.text(listener);
    }

    fn connect(&mut self, address: &str) -> Conn {
        let host = self.node().host;
        let WorldState { tcp, queue, .. } = &mut *self.state;
        let conn = tcp.connect(self.id, host, address, queue);
        self.record_conn(32, conn, || Output::Connecting { conn, address: address.into() });
        self.state.fingerprint.text(address);
        conn
    }

    #[inline(always)]
    fn send(&mut self, conn: Conn, bytes: Bytes) {
        let Some(id) = self.state.tcp.socket_of(self.id, conn) else { return };
        if bytes.is_empty() {
            return;
        }
        self.show(|| Output::Sent { conn, bytes: bytes.clone() });
        self.state.fingerprint.payload(conn.0 << 8 | 31, &bytes);
        self.state.tcp.send(id, bytes, &mut self.state.queue);
    }

    fn send_with(&mut self, conn: Conn, write: &dyn Fn(&mut Vec<u8>)) {
        let WorldState { send_buffer, messages, .. } = &mut *self.state;
        send_buffer.clear();
        write(send_buffer);
        let bytes = messages.copy(send_buffer);
        self.send(conn, bytes);
    }

    fn send_unstored(&mut self, conn: Conn, count: u64) {
        let Some(id) = self.state.tcp.socket_of(self.id, conn) else { return };
        self.state.fingerprint.number(count);
        self.state.tcp.send_unstored(id, count, self.state.queue.now());
    }

    fn set_unread_bytes(&mut self, conn: Conn, count: usize) {
        let WorldState { tcp, queue, .. } = &mut *self.state;
        tcp.set_buffered_bytes(self.id, conn, count, queue);
    }

    fn queued_bytes(&self, conn: Conn) -> usize {
        self.state.tcp.queued_bytes(self.id, conn)
    }

    fn shutdown(&mut self, conn: Conn) {
        let Some(id) = self.state.tcp.socket_of(self.id, conn) else { return };
        self.record_conn(38, conn, || Output::ShutDown { conn });
        self.state.tcp.shutdown(id, &mut self.state.queue);
    }

    fn close(&mut self, conn: Conn) {
        let Some(id) = self.state.tcp.take_socket(self.id, conn) else { return };
        self.record_conn(35, conn, || Output::Closed { conn });
        self.state.tcp.close(id, &mut self.state.queue);
    }

    fn abort(&mut self, conn: Conn) {
        let Some(id) = self.state.tcp.take_socket(self.id, conn) else { return };
        self.record_conn(36, conn, || Output::Aborted { conn });
        self.state.tcp.abort(id, &mut self.state.queue);
    }

    fn exit(&mut self, code: i32, reason: &str) {
        if self.node().exit.is_some() {
            return;
        }
        let reason: Arc<str> = reason.into();
        self.node_mut().exit = Some((code, Arc::clone(&reason)));
        self.state.fingerprint.number(code as u64);
        self.state.fingerprint.tag(37);
        self.state.outputs.push(Output::Exited { code, reason });
    }
}

impl NodeContext<'_> {
    /// Runs a disk call, or returns `WouldBlock` if the disk is stalled.
    #[inline(always)]
    fn access<T>(
        &mut self,
        path: &str,
        call: impl FnOnce(&mut SimDisk) -> Result<T, DiskError>,
    ) -> Result<T, DiskError> {
        let WorldState { nodes, queue, .. } = &mut *self.state;
        let disk = nodes[self.id as usize].disks.at_mut(path);
        let result = disk.access(queue).and_then(|()| call(disk));
        self.record_failure(path, result)
    }

    #[inline(always)]
    fn wait_if_slow(&mut self, path: &str, access: DiskAccess) -> Result<(), DiskError> {
        let WorldState { nodes, queue, .. } = &mut *self.state;
        let result = nodes[self.id as usize].disks.at_mut(path).wait_if_slow(access, queue);
        self.record_failure(path, result)
    }

    /// Reads from the page cache, falling back to the disk. Returns `WouldBlock` if that needs a
    /// stalled disk.
    #[inline(always)]
    fn read_cached<T>(
        &mut self,
        path: &str,
        call: impl FnOnce(&SimDisk) -> Result<T, DiskError>,
    ) -> Result<T, DiskError> {
        let WorldState { nodes, queue, .. } = &mut *self.state;
        let disk = nodes[self.id as usize].disks.at_mut(path);
        let result = disk.access_cached(path, queue).and_then(|()| call(disk));
        self.record_failure(path, result)
    }

    /// Inlined, because copying a successful result would cost more than everything else here.
    #[inline(always)]
    fn record_failure<T>(
        &mut self,
        path: &str,
        result: Result<T, DiskError>,
    ) -> Result<T, DiskError> {
        if let Err(error) = &result
            && *error != DiskError::NotFound
        {
            self.record_text(40, path, |path| Output::DiskFailed { path, error: *error });
            self.state.fingerprint.disk_error(*error);
        }
        result
    }

    fn ensure_same_disk(&self, from: &str, to: &str) -> Result<(), DiskError> {
        let disks = &self.node().disks;
        if disks.number_at(from) == disks.number_at(to) { Ok(()) } else { Err(DiskError::Io) }
    }

    fn record_write(
        &mut self,
        tag: u8,
        path: &str,
        offset: u64,
        bytes: &[u8],
        output: impl FnOnce(Arc<str>) -> Output,
    ) {
        self.record_text(tag, path, output);
        self.state.fingerprint.payload(offset, bytes);
    }

    fn request_sync(&mut self, path: &str, is_dir: bool) -> Ticket {
        let WorldState { nodes, queue, .. } = &mut *self.state;
        let ticket = nodes[self.id as usize].disks.at_mut(path).sync(path, is_dir, queue);
        self.record(47, || Output::SyncRequested { ticket, path: path.into() });
        self.state.fingerprint.number(ticket.0);
        self.state.fingerprint.text(path);
        ticket
    }
}

impl Disk for NodeContext<'_> {
    fn create_dir(&mut self, path: &str) -> Result<(), DiskError> {
        self.access(path, |disk| disk.create_dir(path))?;
        self.record_text(41, path, |path| Output::DirectoryCreated { path });
        Ok(())
    }

    fn list(&mut self, path: &str) -> Result<Vec<String>, DiskError> {
        self.access(path, |disk| disk.list(path))
    }

    fn len(&mut self, path: &str) -> Result<u64, DiskError> {
        self.read_cached(path, |disk| disk.len(path))
    }

    fn append(&mut self, path: &str, bytes: &[u8]) -> Result<(), DiskError> {
        self.wait_if_slow(path, DiskAccess::Write)?;
        let offset = self.access(path, |disk| disk.append(path, bytes))?;
        let len = bytes.len() as u64;
        self.record_write(42, path, offset, bytes, |path| Output::Appended { path, offset, len });
        Ok(())
    }

    fn write(&mut self, path: &str, offset: u64, bytes: &[u8]) -> Result<(), DiskError> {
        self.wait_if_slow(path, DiskAccess::Write)?;
        self.access(path, |disk| disk.write(path, offset, bytes))?;
        let len = bytes.len() as u64;
        self.record_write(43, path, offset, bytes, |path| Output::Wrote { path, offset, len });
        Ok(())
    }

    fn read(&mut self, path: &str, offset: u64, length: usize) -> Result<Bytes, DiskError> {
        let WorldState { nodes, queue, .. } = &mut *self.state;
        let loaded = nodes[self.id as usize].disks.at_mut(path).load(path, offset, length, queue);
        self.record_failure(path, loaded)?;
        self.wait_if_slow(path, DiskAccess::Read)?;
        self.read_cached(path, |disk| disk.read(path, offset, length))
    }

    fn truncate(&mut self, path: &str, length: u64) -> Result<(), DiskError> {
        let len = self.access(path, |disk| disk.truncate(path, length))?;
        self.record_write(44, path, len, &[], |path| Output::Truncated { path, len });
        Ok(())
    }

    fn rename(&mut self, from: &str, to: &str) -> Result<(), DiskError> {
        self.ensure_same_disk(from, to)?;
        self.access(from, |disk| disk.rename(from, to))?;
        self.record_text(45, from, |from| Output::Renamed { from, to: to.into() });
        self.state.fingerprint.text(to);
        Ok(())
    }

    fn remove(&mut self, path: &str) -> Result<(), DiskError> {
        self.access(path, |disk| disk.remove(path))?;
        self.record_text(46, path, |path| Output::Removed { path });
        Ok(())
    }

    fn rename_dir(&mut self, from: &str, to: &str) -> Result<(), DiskError> {
        self.ensure_same_disk(from, to)?;
        self.access(from, |disk| disk.rename_dir(from, to))?;
        self.record_text(45, from, |from| Output::Renamed { from, to: to.into() });
        self.state.fingerprint.text(to);
        Ok(())
    }

    fn remove_dir(&mut self, path: &str) -> Result<(), DiskError> {
        self.access(path, |disk| disk.remove_dir(path))?;
        self.record_text(46, path, |path| Output::Removed { path });
        Ok(())
    }

    fn contents(&self) -> Option<&dyn DiskContents> {
        Some(&self.node().disks)
    }

    fn sync(&mut self, path: &str) -> Ticket {
        self.request_sync(path, false)
    }

    fn sync_dir(&mut self, path: &str) -> Ticket {
        self.request_sync(path, true)
    }

    fn transfer_unstored(&mut self, access: DiskAccess, count: u64) -> Result<(), DiskError> {
        let WorldState { nodes, queue, fingerprint, .. } = &mut *self.state;
        fingerprint.number(count);
        nodes[self.id as usize].disks.root.transfer_unstored(access, count, queue)
    }

    fn allocate_unstored(&mut self, path: &str, count: u64) -> Result<(), DiskError> {
        let allocated =
            self.state.nodes[self.id as usize].disks.at_mut(path).allocate_unstored(path, count);
        self.record_failure(path, allocated)
    }
}
