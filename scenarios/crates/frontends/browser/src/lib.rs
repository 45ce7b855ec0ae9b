//! Exposes `web::Backend` as a WebAssembly module; `reports/page/src/shared/simulator.js` is the
//! JavaScript side. Each request and response is a single string, so no binding generator is
//! needed.
//!
//! Panics cannot be caught here. They are reported to the host, which must then reinstantiate the
//! module.

#![cfg(target_family = "wasm")]
#![allow(unsafe_code, reason = "only to name imports and exports; there is no unsafe block")]

use std::cell::RefCell;

use web::Backend;

#[link(wasm_import_module = "page")]
unsafe extern "C" {
    /// Reports the completed fraction of the work, from 0 to 1.
    safe fn progress(done: f64);
    /// Delivers the UTF-8 response. The host copies the bytes before it returns.
    safe fn answer(text: *const u8, len: usize);
    /// Delivers a UTF-8 panic message. The host copies the bytes before it returns.
    safe fn panicked(text: *const u8, len: usize);
}

thread_local! {
    static REQUEST: RefCell<Vec<u8>> = const { RefCell::new(Vec::new()) };
}

/// Allocates a buffer for the next request and returns its address.
#[unsafe(no_mangle)]
extern "C" fn allocate_request(len: usize) -> *mut u8 {
    REQUEST.set(vec![0; len]);
    REQUEST.with_borrow_mut(|request| request.as_mut_ptr())
}

/// Handles the request in the buffer, and passes the response to `answer`.
#[unsafe(no_mangle)]
extern "C" fn handle_request() {
    std::panic::set_hook(Box::new(|panic| {
        let message = panic.to_string();
        panicked(message.as_ptr(), message.len());
    }));
    let text = Backend::default().handle(&REQUEST.take(), &|done| progress(done));
    answer(text.as_ptr(), text.len());
}
