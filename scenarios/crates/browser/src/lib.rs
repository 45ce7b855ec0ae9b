//! The [`web::Backend`] of the web page as a WebAssembly module; `reports/page/src/simulator.js` is
//! the other side. One text goes in and one comes out, which needs no generator of bindings.
//!
//! A panic cannot be caught here. It is reported, and the module has to be started again.

#![cfg(target_family = "wasm")]
#![allow(unsafe_code, reason = "only to name imports and exports; there is no unsafe block")]

use std::cell::RefCell;

use web::Backend;

#[link(wasm_import_module = "page")]
unsafe extern "C" {
    /// The part of the work that is done, from 0 to 1.
    safe fn progress(done: f64);
    /// The page copies these bytes of UTF-8 before it returns.
    safe fn answer(text: *const u8, len: usize);
    /// The same for the message of a panic.
    safe fn panicked(text: *const u8, len: usize);
}

thread_local! {
    static REQUEST: RefCell<Vec<u8>> = const { RefCell::new(Vec::new()) };
}

/// Returns where to write the next request.
#[unsafe(no_mangle)]
extern "C" fn allocate_request(len: usize) -> *mut u8 {
    REQUEST.set(vec![0; len]);
    REQUEST.with_borrow_mut(|request| request.as_mut_ptr())
}

/// Handles that request, and calls `answer`.
#[unsafe(no_mangle)]
extern "C" fn handle_request() {
    std::panic::set_hook(Box::new(|panic| {
        let message = panic.to_string();
        panicked(message.as_ptr(), message.len());
    }));
    let text = Backend::default().handle(&REQUEST.take(), &|done| progress(done));
    answer(text.as_ptr(), text.len());
}
