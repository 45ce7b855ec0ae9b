import static org.objectweb.asm.Opcodes.*;

import java.io.FileOutputStream;
import java.io.IOException;
import java.lang.instrument.ClassFileTransformer;
import java.lang.instrument.Instrumentation;
import java.nio.charset.StandardCharsets;
import java.security.ProtectionDomain;
import java.time.LocalDateTime;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.zip.ZipEntry;
import java.util.zip.ZipOutputStream;
import org.objectweb.asm.ClassReader;
import org.objectweb.asm.ClassVisitor;
import org.objectweb.asm.ClassWriter;
import org.objectweb.asm.Label;
import org.objectweb.asm.MethodVisitor;
import org.objectweb.asm.Type;

/** Makes Kafka's and ZooKeeper's classes call `Stalls` before each lock acquisition. */
public class StallAgent implements ClassFileTransformer {
    private static final Pattern PACKAGES = Pattern.compile("kafka/|org/apache/(kafka|zookeeper)/");
    private static final Pattern CALLBACK_TYPES =
        Pattern.compile("(Function\\d?|Supplier|Runnable|Callable);$");
    private static final Set<String> LOCK_METHODS = Set.of("lock", "lockInterruptibly", "tryLock");

    /** Writes the jar that `-javaagent` needs, always with the same bytes. */
    public static void main(String[] arguments) throws IOException {
        try (var jar = new ZipOutputStream(new FileOutputStream(arguments[0]))) {
            var manifest = new ZipEntry("META-INF/MANIFEST.MF");
            manifest.setTimeLocal(LocalDateTime.of(2000, 1, 1, 0, 0));
            jar.putNextEntry(manifest);
            jar.write("Premain-Class: StallAgent\n".getBytes(StandardCharsets.UTF_8));
        }
    }

    public static void premain(String unused, Instrumentation instrumentation) {
        instrumentation.addTransformer(new StallAgent());
    }

    @Override
    public byte[] transform(
            ClassLoader loader, String owner, Class<?> old, ProtectionDomain domain, byte[] bytes) {
        if (loader == null || owner == null || !PACKAGES.matcher(owner).lookingAt()) {
            return null;
        }
        try {
            var reader = new ClassReader(bytes);
            var writer = new ClassWriter(reader, 0);
            reader.accept(new ClassVisitor(ASM9, writer) {
                @Override
                public MethodVisitor visitMethod(
                        int access, String name, String type, String signature, String[] thrown) {
                    int kept = (access & ACC_NATIVE) == 0 ? access & ~ACC_SYNCHRONIZED : access;
                    MethodVisitor output = super.visitMethod(kept, name, type, signature, thrown);
                    return new MethodRewriter(output, owner, access, name, type);
                }
            }, 0);
            return writer.toByteArray();
        } catch (RuntimeException e) {
            // The JVM would ignore the exception, and load the original class.
            System.err.println("[] ERROR rehearsal.Stalls - cannot instrument " + owner + ": " + e);
            Runtime.getRuntime().halt(1);
            return null;
        }
    }

    /** Turns a synchronized method into a synchronized block, so that a stall can precede it. */
    private static class MethodRewriter extends MethodVisitor {
        private final String owner;
        private final String descriptor;
        private final boolean isStatic;
        private final boolean isSynchronized;
        private final Label body = new Label();
        private int site;

        MethodRewriter(MethodVisitor output, String owner, int access, String name, String type) {
            super(ASM9, output);
            this.owner = owner;
            descriptor = type;
            isStatic = (access & ACC_STATIC) != 0;
            isSynchronized = (access & ACC_SYNCHRONIZED) != 0;
            site = owner.hashCode() ^ name.hashCode() ^ type.hashCode();
        }

        @Override
        public void visitCode() {
            mv.visitCode();
            if (isSynchronized) {
                pushMonitor();
                visitInsn(MONITORENTER);
                mv.visitLabel(body);
            }
        }

        @Override
        public void visitInsn(int opcode) {
            if (opcode == MONITORENTER) {
                callStalls(DUP);
            } else if (isSynchronized && opcode >= IRETURN && opcode <= RETURN) {
                pushMonitor();
                mv.visitInsn(MONITOREXIT);
            }
            mv.visitInsn(opcode);
        }

        @Override
        public void visitMethodInsn(
                int opcode, String target, String name, String type, boolean isInterface) {
            if (target.startsWith("java/util/concurrent/locks/") && LOCK_METHODS.contains(name)) {
                // A timeout hides the lock on the operand stack.
                callStalls(type.startsWith("()") ? DUP : ACONST_NULL);
            }
            mv.visitMethodInsn(opcode, target, name, type, isInterface);
        }

        @Override
        public void visitMaxs(int stack, int locals) {
            if (isSynchronized) {
                // This handler is added last, so that the method's own take precedence.
                Label handler = new Label();
                mv.visitTryCatchBlock(body, handler, handler, null);
                mv.visitLabel(handler);
                Object[] thrown = {"java/lang/Throwable"};
                mv.visitFrame(F_FULL, isStatic ? 0 : 1, new Object[] {owner}, 1, thrown);
                pushMonitor();
                mv.visitInsn(MONITOREXIT);
                mv.visitInsn(ATHROW);
            }
            mv.visitMaxs(stack + 4, locals);
        }

        private void callStalls(int pushLock) {
            mv.visitInsn(pushLock);
            pushCallback();
            mv.visitLdcInsn(site++);
            String type = "(Ljava/lang/Object;Ljava/lang/Object;I)V";
            mv.visitMethodInsn(INVOKESTATIC, "Stalls", "beforeLock", type, false);
        }

        private void pushMonitor() {
            if (isStatic) {
                mv.visitLdcInsn(Type.getObjectType(owner));
            } else {
                mv.visitVarInsn(ALOAD, 0);
            }
        }

        private void pushCallback() {
            int variable = isStatic ? 0 : 1;
            for (Type parameter : Type.getArgumentTypes(descriptor)) {
                if (CALLBACK_TYPES.matcher(parameter.getDescriptor()).find()) {
                    mv.visitVarInsn(ALOAD, variable);
                    return;
                }
                variable += parameter.getSize();
            }
            mv.visitInsn(ACONST_NULL);
        }
    }
}
