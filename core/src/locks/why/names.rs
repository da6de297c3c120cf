//! Keeps the names that a program gives its threads and tasks out of an answer. Such a name can hold a URL, a user or a token.

/// The names that Python, Node and Rust generate, up to their numbers. A thread of C has only a number.
const GENERATED: [&str; 10] = [
    "main thread",
    "worker ",
    "task Task-",
    "thread ",
    "thread main",
    "thread MainThread",
    "thread Thread-",
    "thread ThreadPoolExecutor-",
    "thread asyncio_",
    "thread Dummy-",
];

/// Returns the generated part of a name like `task Task-7`, or else only whether it is a task or a thread.
pub(super) fn generated(name: &str) -> &str {
    // Python appends the name of a thread's function, but a program can write anything in the same form.
    let name = name.split_once(" (").map_or(name, |(name, _)| name);
    let is_number = |rest: &str| rest.len() <= 20 && rest.bytes().all(|it| it.is_ascii_digit() || it == b'_');
    if GENERATED.iter().any(|prefix| name.strip_prefix(prefix).is_some_and(is_number)) {
        name
    } else if name.starts_with("task ") {
        "a task"
    } else {
        "a thread"
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_generated_names_are_kept() {
        for name in
            ["task Task-7", "thread MainThread", "thread ThreadPoolExecutor-0_12", "worker 3", "thread 4711"]
        {
            assert_eq!(generated(name), name);
        }
        for (name, shown) in [
            ("thread Thread-3 (ada@example.com)", "thread Thread-3"),
            ("task fetch https://example.com/?token=1", "a task"),
            ("task Task-7 for ada", "a task"),
            ("task 4711", "a task"),
            ("thread main-ada", "a thread"),
            ("", "a thread"),
        ] {
            assert_eq!(generated(name), shown);
        }
    }
}
