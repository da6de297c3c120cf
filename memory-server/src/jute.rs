//! Jute, the encoding of ZooKeeper's messages.

/// The unread part of a frame. Methods return `None` if it is too short.
pub(crate) struct Reader<'a>(pub(crate) &'a [u8]);

impl<'a> Reader<'a> {
    pub(crate) fn flag(&mut self) -> Option<bool> {
        self.array().map(|[byte]| byte != 0)
    }

    pub(crate) fn int(&mut self) -> Option<i32> {
        self.array().map(i32::from_be_bytes)
    }

    pub(crate) fn long(&mut self) -> Option<i64> {
        self.array().map(i64::from_be_bytes)
    }

    /// Reads a buffer, which may be null.
    pub(crate) fn buffer(&mut self) -> Option<Option<&'a [u8]>> {
        match self.int()? {
            -1 => Some(None),
            length => self.0.split_off(..usize::try_from(length).ok()?).map(Some),
        }
    }

    /// Reads a string. Some clients send the empty one as null.
    pub(crate) fn text(&mut self) -> Option<String> {
        Some(String::from_utf8_lossy(self.buffer()?.unwrap_or_default()).into_owned())
    }

    /// Reads a list, without reserving memory for the length that it claims.
    pub(crate) fn list<T>(&mut self, item: impl Fn(&mut Self) -> Option<T>) -> Option<Vec<T>> {
        (0..self.int()?).map(|_| item(self)).collect()
    }

    fn array<const N: usize>(&mut self) -> Option<[u8; N]> {
        self.0.split_off(..N)?.try_into().ok()
    }
}

/// A frame under construction.
#[derive(Default)]
pub(crate) struct Writer(Vec<u8>);

impl Writer {
    pub(crate) fn flag(self, value: bool) -> Writer {
        self.raw(&[value.into()])
    }

    pub(crate) fn int(self, value: i32) -> Writer {
        self.raw(&value.to_be_bytes())
    }

    pub(crate) fn long(self, value: i64) -> Writer {
        self.raw(&value.to_be_bytes())
    }

    pub(crate) fn buffer(self, bytes: Option<&[u8]>) -> Writer {
        match bytes {
            Some(bytes) => self.int(bytes.len() as i32).raw(bytes),
            None => self.int(-1),
        }
    }

    pub(crate) fn text(self, text: impl AsRef<str>) -> Writer {
        self.buffer(Some(text.as_ref().as_bytes()))
    }

    pub(crate) fn list<'a, T>(self, items: &'a [T], item: impl Fn(Writer, &'a T) -> Writer) -> Writer {
        items.iter().fold(self.int(items.len() as i32), item)
    }

    /// Returns the frame, preceded by its length.
    pub(crate) fn finish(self) -> Vec<u8> {
        Writer::default().buffer(Some(&self.0)).0
    }

    fn raw(mut self, bytes: &[u8]) -> Writer {
        self.0.extend_from_slice(bytes);
        self
    }
}
